/** A button with a busy state, which reports failures and then reloads the page's data. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { touchAll } from '../live/collection.ts';
import { Icon, type IconName } from './icon.tsx';
import { type Needing, useIsOffered } from './offered.ts';
import { report } from './toasts.tsx';

export interface ButtonProps extends Needing {
  readonly do: () => unknown;
  readonly children?: ComponentChildren;
  readonly kind?: 'main' | 'plain' | 'danger' | 'quiet';
  readonly icon?: IconName | undefined;
  readonly disabled?: boolean | undefined;
  readonly label?: string | undefined;
}

export function Button(props: ButtonProps) {
  const { do: work, children, kind = 'plain', icon, disabled, label } = props;
  const isBusy = useSignal(false);
  if (!useIsOffered()(props)) return null;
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
      {icon && label && children ? <span class="label">{children}</span> : children}
    </button>
  );
}
