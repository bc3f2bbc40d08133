/** A form or a question over the page, which stays where it is. */
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import { dialogs, Toasts } from './toasts.tsx';

interface DialogProps {
  readonly title: string;
  /** Missing when the dialog must be answered. */
  readonly close?: () => void;
  readonly kind?: 'side' | 'side broad' | 'middle';
  readonly children: ComponentChildren;
}

export function Dialog({ title, close, kind = 'side', children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>('[autofocus]')?.focus();
    dialogs.value = [...dialogs.value, id];
    return () => {
      dialogs.value = dialogs.value.filter((other) => other !== id);
      dialog?.close();
    };
  }, []);
  return (
    <dialog
      ref={element}
      class={kind}
      aria-labelledby={id}
      onCancel={(event) => {
        event.preventDefault();
        close?.();
      }}
    >
      <div class="head">
        <h2 id={id}>
          <bdi>{title}</bdi>
        </h2>
        {close !== undefined && (
          <button type="button" class="plain icon" aria-label={w.close} onClick={close}>
            ✕
          </button>
        )}
      </div>
      {children}
      <Toasts within={id} />
    </dialog>
  );
}
