/** The progress of all transfers, in a corner of every page. */

import { useEffect } from 'preact/hooks';
import { Button } from '../components/button.tsx';
import { Name } from '../components/name.tsx';
import { textOf } from '../components/toasts.tsx';
import { duration, size, w } from '../i18n/index.ts';
import { dismissTransfers, type Transfer, transfers, transfersIn } from './queue.ts';

const rowsMax = 6;
const lingerMs = 4_000;

export function TransferPanel() {
  const all = transfers.value;
  const open = transfersIn('running', 'conflict', 'failed', 'queued');
  const conflicts = transfersIn('conflict');
  useEffect(() => {
    if (all.length === 0 || open.length > 0) return;
    const timer = setTimeout(() => dismissTransfers(all), lingerMs);
    return () => clearTimeout(timer);
  }, [all, open.length]);
  if (all.length === 0) return null;
  return (
    <section class="card transfers" aria-label={w.transfers.title}>
      <div class="title">
        <strong role="status">{w.transfers.done(all.length - open.length, all.length)}</strong>
        <div class="actions">
          {conflicts.length > 1 && (
            <Button
              do={() => {
                for (const transfer of conflicts) transfer.retry();
              }}
            >
              {w.transfers.replaceAll}
            </Button>
          )}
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
    </section>
  );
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
