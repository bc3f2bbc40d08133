/** Whether all is well, and the disks that data lies on. */

import { useSignal } from '@preact/signals';
import { type Device, health, isMoving, type RingRequest, ring } from '../../api/cloud.ts';
import { Button } from '../../components/button.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState, State } from '../../components/state.tsx';
import { Table } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';
import { NewDevice } from './new-device.tsx';
import { PlanDialog } from './plan.tsx';
import { RingChange } from './ring-change.tsx';

export function HealthPage() {
  const cloud = usePolled(health)?.[0];
  const wish = useSignal<RingRequest | undefined>(undefined);
  return (
    <>
      <div class="title">
        <h1>{p.cloud.health}</h1>
        {cloud !== undefined && (
          <State
            word={cloud.healthy ? w.health.healthy : w.health.unhealthy}
            kind={cloud.healthy ? 'good' : 'bad'}
          />
        )}
      </div>
      <LoadProblem of={health} />
      {cloud?.problems.map((problem) => (
        <p key={problem} class="problem">
          {problem}
        </p>
      ))}
      {cloud !== undefined && (
        <dl class="facts">
          <dt>{p.cloud.version}</dt>
          <dd>{cloud.version}</dd>
          <dt>{p.cloud.copies}</dt>
          <dd>{p.cloud.compared(cloud.copies.comparedSecondsAgo ?? undefined)}</dd>
          {cloud.notes.length > 0 && <dt>{p.cloud.notes}</dt>}
          {cloud.notes.map((note) => (
            <dd key={note}>{note}</dd>
          ))}
        </dl>
      )}
      <RingChange />
      <h2>{p.cloud.devices}</h2>
      {cloud !== undefined && (
        <Table columns={[p.cloud.device, p.cloud.state, p.cloud.machine, p.cloud.filled, '']}>
          {cloud.devices.map((device) => (
            <DeviceRow key={device.id} device={device} ask={(asked) => (wish.value = asked)} />
          ))}
        </Table>
      )}
      {cloud !== undefined && (
        <NewDevice devices={cloud.devices} ask={(asked) => (wish.value = asked)} />
      )}
      {wish.value !== undefined && (
        <PlanDialog wish={wish.value} close={() => (wish.value = undefined)} />
      )}
    </>
  );
}

interface RowProps {
  readonly device: Device;
  readonly ask: (wish: RingRequest) => void;
}

/** What a device that data is moved onto weighs, where nothing else is said. */
const usualWeight = 100;

function DeviceRow({ device, ask }: RowProps) {
  const { id, state, node, zone, usedBytes, freeBytes, weight, notice, error } = device;
  const isEmptied = weight === 0;
  // One change after the other.
  const disabled = isMoving(ring.items.value?.[0]);
  return (
    <tr>
      <th scope="row">{id}</th>
      <td>
        <KnownState of={state} words={p.cloud.deviceStates} />{' '}
        {isEmptied && <small>{p.cloud.emptied}</small>}
        {(error ?? notice) !== undefined && <p class="problem">{error ?? notice}</p>}
      </td>
      <td>{p.cloud.place(node, zone)}</td>
      <td>
        {w.home.of(size(usedBytes), size(usedBytes + freeBytes))}
        <progress max={usedBytes + freeBytes || 1} value={usedBytes} aria-label={id} />
      </td>
      <td class="does">
        <span class="actions">
          {isEmptied ? (
            <Button disabled={disabled} do={() => ask({ weights: { [id]: usualWeight } })}>
              {p.cloud.fill}
            </Button>
          ) : (
            <Button
              label={p.cloud.emptyIt(id)}
              disabled={disabled}
              do={() => ask({ weights: { [id]: 0 } })}
            >
              {p.cloud.empty}
            </Button>
          )}
          {(isEmptied || state === 'failed') && (
            <Button kind="danger" disabled={disabled} do={() => ask({ remove: [id] })}>
              {p.cloud.takeOut}
            </Button>
          )}
        </span>
      </td>
    </tr>
  );
}
