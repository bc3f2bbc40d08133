/** A change that is told before it is made: what would happen, and the button that begins it. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import { Button } from './button.tsx';
import { Dialog } from './dialog.tsx';
import { textOf } from './toasts.tsx';

interface PlanPreviewProps<T> {
  readonly title: string;
  readonly find: () => Promise<T>;
  readonly show: (plan: T) => ComponentChildren;
  readonly begin: () => Promise<unknown>;
  readonly close: () => void;
}

export function PlanPreview<T>({ title, find, show, begin, close }: PlanPreviewProps<T>) {
  const plan = useSignal<T | undefined>(undefined);
  const refusal = useSignal('');
  useEffect(() => {
    find()
      .then((found) => {
        plan.value = found;
      })
      .catch((error: unknown) => {
        refusal.value = textOf(error);
      });
  }, []);
  const isComing = plan.value === undefined && refusal.value === '';
  return (
    <Dialog title={title} close={close}>
      {refusal.value !== '' && (
        <p class="problem" role="alert">
          {refusal.value}
        </p>
      )}
      {isComing && <p class="empty">{w.loading} …</p>}
      {plan.value !== undefined && show(plan.value)}
      <Button kind="main" disabled={plan.value === undefined} do={() => begin().then(close)}>
        {w.begin}
      </Button>
    </Dialog>
  );
}
