/** The progress of repair, and the progress and controls of a ring change. */
import { controlRingChange, type Health, isMoving, type Ring } from '../../api/cloud.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { Card, Meter } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { formatDateTime, size } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';

export function Repair({ cloud }: { readonly cloud: Health }) {
  const { repair } = cloud.redundancy;
  if (repair === null) return null;
  return (
    <Card title={p.cluster.repairing(repair.devices.join(', '))}>
      <Meter label={p.cluster.partitionsChecked} used={repair.done} max={repair.partitions} />
    </Card>
  );
}

export function RingChange({ change }: { readonly change: Ring }) {
  if (!isMoving(change)) return null;
  const {
    state,
    moved_bytes: moved = 0,
    planned_bytes: planned = 0,
    waits_for: waits = [],
    wave = 0,
    waves = 0,
  } = change;
  return (
    <Card
      title={p.cluster.ringStates[state] ?? p.cloud.moving}
      actions={
        <ActionButtons
          of={[
            state === 'running' && { label: p.cloud.pause, run: () => controlRingChange('pause') },
            state === 'paused' && { label: p.cloud.resume, run: () => controlRingChange('resume') },
            state !== 'undoing' && {
              label: p.cloud.undo,
              isDangerous: true,
              run: () => controlRingChange('undo'),
            },
          ]}
        />
      }
    >
      <Meter
        label={p.cluster.wave(wave, waves)}
        used={moved}
        max={Math.max(moved, planned)}
        format={size}
      />
      {waits.length > 0 && <p>{p.cloud.waits(waits.join(', '))}</p>}
      {change.last_error && <p class="problem">{change.last_error}</p>}
    </Card>
  );
}

export function LastRingChange({ change }: { readonly change: Ring }) {
  if (isMoving(change) || !change.ended_at) return null;
  return (
    <p>
      <State word={p.cloud.ended(change.state === 'done')} kind="good" />{' '}
      <small>
        {formatDateTime(change.ended_at)} · {size(change.moved_bytes ?? 0)}
      </small>
    </p>
  );
}
