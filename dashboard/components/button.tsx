/** A button that does one thing at a time, and says so while it does. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { report } from './toasts.tsx';

export interface ButtonProps {
  readonly do: () => Promise<unknown> | unknown;
  readonly children: ComponentChildren;
  readonly kind?: 'main' | 'plain' | 'danger' | 'link';
  readonly disabled?: boolean;
  readonly label?: string;
}

export function Button({ do: work, children, kind = 'plain', disabled, label }: ButtonProps) {
  const isBusy = useSignal(false);
  const click = async () => {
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
    <button
      type="button"
      class={kind}
      disabled={disabled === true || isBusy.value}
      aria-busy={isBusy.value}
      {...(label === undefined ? {} : { 'aria-label': label, title: label })}
      onClick={click}
    >
      {children}
    </button>
  );
}
