/** Forms that prevent double submission, keep their input on failure, and show errors by field. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useContext, useEffect, useRef } from 'preact/hooks';
import { Problem } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import { touchAll } from '../live/collection.ts';
import type { Action } from './actions.tsx';
import { Button } from './button.tsx';
import { CloseDialog, Dialog, type DialogProps, showDialog } from './dialog.tsx';
import { Field, FieldError, FormError, useFields } from './fields.tsx';
import { Icon, type IconName } from './icon.tsx';
import { useIsOffered } from './offered.ts';
import { notify, textOf } from './toasts.tsx';

interface FormProps {
  readonly button: string;
  readonly submit: () => Promise<unknown>;
  /** For each field, the API's fields and error codes that are about it; `*` is any refusal. */
  readonly errors?: Readonly<Record<string, readonly string[]>>;
  /** A toast that confirms success, where the page would not show it. */
  readonly success?: string;
  readonly disabled?: boolean;
  readonly isInline?: boolean;
  readonly isDangerous?: boolean;
  readonly secondary?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Form({
  button,
  submit,
  errors = {},
  success,
  disabled,
  isInline,
  isDangerous,
  secondary,
  children,
}: FormProps) {
  const isBusy = useSignal(false);
  const failure = useSignal<unknown>(undefined);
  const send = async (event: Event) => {
    event.preventDefault();
    if (isBusy.value) return;
    isBusy.value = true;
    failure.value = undefined;
    try {
      await submit();
      if (success !== undefined) notify(success);
    } catch (error) {
      const field = fieldOf(error, errors);
      failure.value = field ? new FieldError(field, textOf(error)) : error;
    } finally {
      isBusy.value = false;
      touchAll();
    }
  };
  const error = failure.value;
  const isOffered = useIsOffered()({});
  // An inline form only adds something. Any other form also shows what is set.
  if (!isOffered)
    return isInline ? null : (
      <fieldset class="stack" disabled>
        {children}
      </fieldset>
    );
  return (
    <form class={isInline ? 'inline' : undefined} onSubmit={send}>
      <FormError.Provider value={error instanceof FieldError ? error : undefined}>
        {children}
      </FormError.Provider>
      {error !== undefined && !(error instanceof FieldError) && <FormProblem error={error} />}
      <div class="actions submit">
        <button
          type="submit"
          class={isDangerous ? 'destructive' : isInline ? 'plain' : 'main'}
          disabled={disabled}
          aria-busy={isBusy.value}
        >
          {isBusy.value && <Icon name="working" />}
          {button}
        </button>
        {secondary}
      </div>
    </form>
  );
}

export const nameErrors = ['name', 'duplicate'];

function fieldOf(error: unknown, errors: NonNullable<FormProps['errors']>): string | undefined {
  if (!(error instanceof Problem) || error.status < 400 || error.status >= 500) return undefined;
  const keys = ['*', error.code, error.facts.field];
  return Object.keys(errors).find((name) => errors[name]?.some((key) => keys.includes(key)));
}

function FormProblem({ error }: { readonly error: unknown }) {
  const element = useRef<HTMLParagraphElement>(null);
  useEffect(() => {
    element.current?.scrollIntoView({ block: 'nearest' });
  }, [error]);
  return (
    <p ref={element} class="problem" role="alert">
      {textOf(error)}{' '}
      {error instanceof Problem && error.requestId && <small>{w.requestId(error.requestId)}</small>}
    </p>
  );
}

type FormDialogProps = Omit<FormProps, 'button'> &
  Omit<DialogProps, 'close'> & { readonly button?: string };

export function FormDialog({ title, kind, button = title, submit, ...form }: FormDialogProps) {
  const close = useContext(CloseDialog);
  return (
    <Dialog title={title} kind={kind}>
      <Form
        {...form}
        button={button}
        submit={() => submit().then(close)}
        secondary={<Button do={() => close?.()}>{w.cancel}</Button>}
      />
    </Dialog>
  );
}

/** Asks before an action that cannot be undone. */
export function confirmAction(
  title: string,
  warning: ComponentChildren,
  submit: () => Promise<unknown>,
): void {
  showDialog(
    <FormDialog title={title} kind="middle" isDangerous submit={submit}>
      <div class="warning">{warning}</div>
    </FormDialog>,
  );
}

export const confirmedDelete = (
  name: string,
  warning: ComponentChildren,
  remove: () => Promise<unknown>,
): Action => ({
  label: w.delete,
  icon: 'delete',
  isInline: true,
  isDangerous: true,
  run: () => confirmAction(w.deleteNamed(name), warning, remove),
});

interface NamePromptProps {
  readonly title: string;
  readonly initial: string;
  readonly submit: (name: string) => Promise<unknown>;
}

function NamePrompt({ title, initial, submit }: NamePromptProps) {
  const [{ name }, bind] = useFields({ name: initial });
  return (
    <FormDialog
      title={title}
      kind="middle"
      errors={{ name: nameErrors }}
      submit={() => submit(name)}
    >
      <Field label={w.name} hint={w.hints.name} {...bind('name')} focus required />
    </FormDialog>
  );
}

export const namingAction = (
  label: string,
  icon: IconName,
  initial: string,
  submit: NamePromptProps['submit'],
): Action => ({
  label,
  icon,
  run: () => showDialog(<NamePrompt title={label} initial={initial} submit={submit} />),
});
