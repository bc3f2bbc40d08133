/** The health of the cluster, and its storage devices. */

import {
  addDevice,
  type Device,
  health,
  isMoving,
  type RingRequest,
  ring,
} from '../../api/cloud.ts';
import { operands } from '../../command-words.ts';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Card, Facts, Meter, Page, Section, Tile } from '../../components/layout.tsx';
import { KnownState } from '../../components/state.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { duration, integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { RingPlan } from './plan.tsx';
import { RingChange } from './ring-change.tsx';

const defaultWeight = 100;
const showPlan = (request: RingRequest) => showDialog(<RingPlan request={request} />);

export function HealthPage() {
  // The top bar polls it.
  const cloud = useCollection(health)?.[0];
  const devices = cloud?.devices;
  const disabled = isMoving(ring.items.value?.[0]);
  return (
    <Page
      title={w.nav.health}
      create={{ label: w.forms.device, form: devices && <NewDevice devices={devices} /> }}
    >
      {cloud && cloud.problems.length > 0 && (
        <div class="problem" role="alert">
          {cloud.problems.map((problem) => (
            <p key={problem}>{problem}</p>
          ))}
        </div>
      )}
      <div class="tiles">
        <Tile
          label={w.status}
          icon="health"
          value={cloud && (cloud.healthy ? w.health.healthy : w.health.unhealthy)}
        />
        <Tile
          label={p.cloud.healthyDevices}
          icon="volume"
          value={
            devices &&
            w.home.of(
              integer(devices.filter(({ state }) => state === 'ok').length),
              integer(devices.length),
            )
          }
        />
        <Tile
          label={p.cloud.rawUsed}
          icon="bucket"
          value={devices && size(devices.reduce((sum, { usedBytes }) => sum + usedBytes, 0))}
        />
        <Tile
          label={p.cloud.uptime}
          icon="history"
          value={cloud && duration(cloud.uptimeSeconds)}
        />
      </div>
      <RingChange />
      <Section title={p.cloud.devices}>
        <Table<Device>
          rows={devices}
          source={health}
          columns={[
            nameColumn('volume'),
            {
              title: w.status,
              kind: 'long',
              sort: (row) => row.state,
              cell: (row) => (
                <>
                  <KnownState of={row.state} words={p.cloud.deviceStates} />{' '}
                  {row.state === 'ok' && <small>{row.notice}</small>}
                </>
              ),
            },
            textColumn(p.cloud.machine, (row) => row.node),
            numberColumn(p.cloud.zone, (row) => row.zone),
            numberColumn(p.cloud.weight, (row) => row.weight),
            {
              title: p.cloud.filled,
              sort: (row) => row.usedBytes,
              cell: (row) => (
                <Meter used={row.usedBytes} max={row.usedBytes + row.freeBytes} format={size} />
              ),
            },
          ]}
          actions={({ id, weight, state }) => [
            {
              label: weight === 0 ? p.cloud.fill : p.cloud.empty,
              inline: 'text',
              disabled,
              run: () => showPlan({ weights: { [id]: weight === 0 ? defaultWeight : 0 } }),
            },
            (weight === 0 || state === 'failed') && {
              label: p.cloud.takeOut,
              inline: 'text',
              disabled,
              run: () => showPlan({ remove: [id] }),
            },
          ]}
        />
      </Section>
      {cloud && (
        <Card title={w.details}>
          <Facts
            of={{
              [p.cloud.version]: cloud.version,
              [p.cloud.copies]: p.cloud.compared(cloud.copies.comparedSecondsAgo ?? undefined),
              [p.cloud.notes]:
                cloud.notes.length > 0 && cloud.notes.map((note) => <p key={note}>{note}</p>),
            }}
          />
        </Card>
      )}
    </Page>
  );
}

/** The device gets data only after its rebalance plan is applied. */
function NewDevice({ devices }: { readonly devices: readonly Device[] }) {
  const [{ path, zone }, bind] = useFields({
    path: '',
    zone: String(Math.max(0, ...devices.map((device) => device.zone)) + 1),
  });
  const weight = Math.max(defaultWeight, ...devices.map((device) => device.weight));
  const add = () => addDevice(Number(zone), path);
  return (
    <FormDialog
      title={w.forms.device}
      errors={{ path: /path|folder|director/i, zone: /zone/i }}
      submit={async () => showPlan({ weights: { [await add()]: weight } })}
    >
      <Field label={p.cloud.path} placeholder={p.cloud.usualPath} {...bind('path')} focus />
      <Field label={p.cloud.zone} type="number" min={1} {...bind('zone')} required />
      <Commands
        lines={[['pileus', 'ring', 'add-device', '--zone', zone, ...(path ? operands(path) : [])]]}
        send={add}
      />
    </FormDialog>
  );
}
