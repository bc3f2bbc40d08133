/** The progress of all transfers and tasks, in a corner of every page. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type ObjectTask, objectTasks, tasksInDialog } from '../api/buckets/tasks.ts';
import { currentSession } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Name } from '../components/name.tsx';
import { report, textOf } from '../components/toasts.tsx';
import { duration, size, w } from '../i18n/index.ts';
import { dismissTransfers, type Transfer, transfers, transfersIn } from './queue.ts';

const rowsMax = 6;
const lingerMs = 4_000;

export function TransferPanel() {
  const tasks = useOwnTasks();
  const loaded = useSignal<typeof import('./task-rows.tsx') | undefined>(undefined);
  useEffect(() => {
    if (tasks.length > 0) import('./task-rows.tsx').then((rows) => (loaded.value = rows), report);
  }, [tasks.length > 0]);
  const TaskRows = tasks.length > 0 ? loaded.value?.TaskRows : undefined;
  if (transfers.value.length === 0 && TaskRows === undefined) return null;
  return (
    <section class="card transfers" aria-label={w.transfers.title}>
      {TaskRows && <TaskRows tasks={tasks} />}
      {transfers.value.length > 0 && <Transfers />}
    </section>
  );
}

/** Includes the tasks that an earlier tab has started. */
function useOwnTasks(): readonly ObjectTask[] {
  const project = currentSession.value?.project?.id;
  useEffect(() => {
    objectTasks.items.value = undefined;
    if (project === undefined) return;
    const unwatch = objectTasks.watch();
    void objectTasks.refresh();
    return unwatch;
  }, [project]);
  return (objectTasks.items.value ?? []).filter(({ id }) => !tasksInDialog.value.includes(id));
}

function Transfers() {
  const all = transfers.value;
  const open = transfersIn('running', 'conflict', 'failed', 'queued');
  useEffect(() => {
    if (all.length === 0 || open.length > 0) return;
    const timer = setTimeout(() => dismissTransfers(all), lingerMs);
    return () => clearTimeout(timer);
  }, [all, open.length]);
  return (
    <>
      <div class="title">
        <strong role="status">{w.transfers.done(all.length - open.length, all.length)}</strong>
        <div class="actions">
          <RetryAll of={transfersIn('failed')} label={w.transfers.retryAll} />
          <RetryAll of={transfersIn('conflict')} label={w.transfers.replaceAll} />
          <Button kind="quiet" do={() => dismissTransfers(all)}>
            {open.length > 0 ? w.transfers.cancelAll : w.home.hide}
          </Button>
        </div>
      </div>
      <ul class="rows">
        {open.slice(0, rowsMax).map((transfer) => (
          <TransferRow key={transfer.id} transfer={transfer} />
        ))}
      </ul>
    </>
  );
}

function RetryAll({ of, label }: { readonly of: readonly Transfer[]; readonly label: string }) {
  const retry = () => {
    for (const transfer of of) transfer.retry();
  };
  return of.length > 1 ? <Button do={retry}>{label}</Button> : null;
}

function TransferRow({ transfer }: { readonly transfer: Transfer }) {
  const { name, bytes } = transfer.job;
  const state = transfer.state.value;
  const sent = transfer.sentBytes.value;
  const speed = transfer.bytesPerSecond;
  return (
    <li>
      <div>
        <Name of={name} />
        {state === 'running' && (
          <>
            <progress max={bytes || 1} value={sent} aria-label={name} />
            <small>
              {w.home.of(size(sent), size(bytes))}
              {speed > 0 &&
                ` · ${w.transfers.speed(size(speed), duration(Math.max(0, bytes - sent) / speed))}`}
            </small>
          </>
        )}
        {state === 'conflict' && <small role="alert">{w.transfers.exists}</small>}
        {state === 'failed' && (
          <small class="field-error" role="alert">
            {textOf(transfer.error)}
          </small>
        )}
      </div>
      {(state === 'conflict' || state === 'failed') && (
        <Button do={() => transfer.retry()}>
          {state === 'conflict' ? w.transfers.replace : w.tryAgain}
        </Button>
      )}
      <Button
        kind="quiet"
        icon="close"
        label={`${w.cancel} ${name}`}
        do={() => dismissTransfers([transfer])}
      />
    </li>
  );
}
