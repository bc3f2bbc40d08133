/** Shows the plan of a change, with the button that applies it. */

import type { ComponentChildren } from 'preact';
import { w } from '../i18n/index.ts';
import { useDebouncedRequest } from '../live/use-debounced-request.ts';
import { FormDialog } from './form.tsx';
import { textOf } from './toasts.tsx';

interface PlanPreviewProps<T> {
  readonly title: string;
  readonly find: () => Promise<T>;
  readonly show: (plan: T) => ComponentChildren;
  readonly begin: () => Promise<unknown>;
}

export function PlanPreview<T>({ title, find, show, begin }: PlanPreviewProps<T>) {
  const { found, refusal, isAwaited } = useDebouncedRequest(title, find);
  return (
    <FormDialog title={title} button={w.begin} disabled={found === undefined} submit={begin}>
      {refusal !== undefined && (
        <p class="problem" role="alert">
          {textOf(refusal)}
        </p>
      )}
      {isAwaited && <p class="muted">{w.loading} …</p>}
      {found !== undefined && show(found)}
    </FormDialog>
  );
}
