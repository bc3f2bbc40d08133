/** Modal dialogs and side panels. */

import { signal } from '@preact/signals';
import { type ComponentChildren, createContext } from 'preact';
import { useContext, useId, useLayoutEffect, useRef } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import { currentLocation, replace, withQuery } from '../routes.ts';
import { Icon } from './icon.tsx';
import { dialogs, Toasts } from './toasts.tsx';

/** Closes the enclosing dialog. Without this context, a dialog cannot be dismissed. */
export const CloseDialog = createContext<(() => void) | undefined>(undefined);
const opened = signal<readonly { readonly id: number; readonly dialog: ComponentChildren }[]>([]);
let lastId = 0;

export function showDialog(dialog: ComponentChildren): void {
  opened.value = [...opened.value, { id: ++lastId, dialog }];
}

let holds = 0;

/** Until the result is called, dialogs outlive their page, and leaving the dashboard asks. */
export function holdDialogs(): () => void {
  holds++;
  return () => {
    holds--;
  };
}

addEventListener('beforeunload', (event) => {
  if (holds > 0) event.preventDefault();
});

/** Renders the dialogs of `showDialog`, and closes them when the page changes. */
export function OpenDialogs() {
  useLayoutEffect(() => {
    if (holds === 0) opened.value = [];
  }, [currentLocation.value.path.join('/')]);
  return (
    <>
      {opened.value.map(({ id, dialog }) => (
        <CloseDialog.Provider
          key={id}
          value={() => (opened.value = opened.value.filter((other) => other.id !== id))}
        >
          {dialog}
        </CloseDialog.Provider>
      ))}
    </>
  );
}

/** A dialog with an address: it is open while the query has `param`. */
export function QueryDialog({
  param,
  children,
}: {
  readonly param: string;
  readonly children: ComponentChildren;
}) {
  if (!currentLocation.value.query.has(param)) return null;
  return (
    <CloseDialog.Provider value={() => replace(withQuery({ [param]: undefined }))}>
      {children}
    </CloseDialog.Provider>
  );
}

export interface DialogProps {
  readonly title: string;
  readonly close?: () => void;
  readonly kind?: 'side' | 'side broad' | 'middle' | undefined;
  readonly children?: ComponentChildren;
}

export function Dialog({ title, close: ownClose, kind = 'side', children }: DialogProps) {
  const inherited = useContext(CloseDialog);
  const close = ownClose ?? inherited;
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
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
        // Dismissing a file picker fires this event too.
        if (event.target !== event.currentTarget) return;
        event.preventDefault();
        close?.();
      }}
      onClose={({ currentTarget }) => {
        // Browsers close a dialog at the second Escape, whatever `onCancel` does.
        if (currentTarget.isConnected) currentTarget.showModal();
      }}
    >
      <div class="head">
        <h2 id={id}>
          <bdi>{title}</bdi>
        </h2>
        {close !== undefined && (
          <button type="button" class="quiet" aria-label={w.close} onClick={close}>
            <Icon name="close" />
          </button>
        )}
      </div>
      {children}
      <Toasts within={id} />
    </dialog>
  );
}
