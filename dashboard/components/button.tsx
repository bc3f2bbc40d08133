/** A button with a busy state, which reports failures and then reloads the page's data. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { touchAll } from '../live/collection.ts';
import { Icon, type IconName } from './icon.tsx';
import { report } from './toasts.tsx';

export interface ButtonProps {
  readonly do: () => unknown;
  readonly children?: ComponentChildren;
  readonly kind?: 'main' | 'plain' | 'danger' | 'quiet';
  readonly icon?: IconName | undefined;
  readonly disabled?: boolean | undefined;
  readonly label?: string | undefined;
}

export function Button({ do: work, children, kind = 'plain', icon, disabled, label }: ButtonProps) {
  const isBusy = useSignal(false);
  const click = async () => {
    if (isBusy.value) return;
    isBusy.value = true;
    try {
      const result = work();
      if (result instanceof Promise) await result.finally(touchAll);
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
      disabled={disabled === true}
      aria-busy={isBusy.value}
      {...(label === undefined ? {} : { 'aria-label': label, title: label })}
      onClick={click}
    >
      {icon && <Icon name={isBusy.value ? 'working' : icon} />}
      {children}
    </button>
  );
}
