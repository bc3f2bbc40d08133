/** A short form in one line: Enter does the same as its button. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { report } from './toasts.tsx';

interface LineProps {
  /** What its button says. */
  readonly button: string;
  readonly do: () => Promise<unknown>;
  readonly disabled?: boolean;
  readonly kind?: 'main' | 'plain';
  readonly at?: 'above' | 'below';
  readonly children: ComponentChildren;
}

export function InlineForm({
  button,
  do: work,
  disabled = false,
  kind = 'plain',
  at,
  children,
}: LineProps) {
  const isBusy = useSignal(false);
  const submit = async (event: Event) => {
    event.preventDefault();
    isBusy.value = true;
    try {
      await work();
    } catch (error) {
      report(error);
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <form class={`inline ${at ?? ''}`} onSubmit={submit}>
      {children}
      <button type="submit" class={kind} disabled={disabled || isBusy.value}>
        {button}
      </button>
    </form>
  );
}
