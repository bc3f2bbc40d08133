/** A machine's role, state and space. The overview loads this without the machines' forms. */
import type { Device, Health, Machine } from '../../api/cloud.ts';
import { Icon } from '../../components/icon.tsx';
import { Meter } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { KnownState, State } from '../../components/state.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';

export interface CloudProps {
  readonly cloud: Health;
}

export const devicesOf = ({ devices }: Health, { name }: Machine): readonly Device[] =>
  devices.filter(({ node }) => node === name);

const diskConditions = ['slow', 'hung', 'failing', 'stopped', 'opening', 'rebuilding-index'];

export function deviceStateOf(device: Device): string {
  const { state, offline, refilled, catchingUp, weight, condition = '' } = device;
  if (offline) return 'offline';
  if (diskConditions.includes(condition)) return condition;
  if (state !== 'ok') return state;
  if (refilled || catchingUp) return 'repairing';
  return weight === 0 ? 'inactive' : 'ok';
}

export const MachineState = ({ of: { state, maintenance } }: { readonly of: Machine }) => (
  <span class="actions">
    {maintenance && (
      <State word={p.cluster.maintenanceStates[maintenance.state]} icon="maintenance" />
    )}
    <KnownState of={state} words={p.cluster.machineStates} />
  </span>
);

export const roleOf = ({ controller, kind }: Machine): string =>
  p.cluster.kinds[controller ? 'controller' : kind];

/** One line for each machine, on the overview. */
export function MachineStrip({ cloud }: CloudProps) {
  if (cloud.machines.length < 2) return null;
  return (
    <div class="machine-strip">
      {cloud.machines.map((machine) => (
        <a key={machine.name} class={`card machine ${machine.state}`} href="/machines">
          <span class="title">
            <Icon name="server" />
            <strong>
              <Name of={machine.name} />
            </strong>
            <small>{roleOf(machine)}</small>
            <MachineState of={machine} />
          </span>
          <DeviceSum devices={devicesOf(cloud, machine)} />
        </a>
      ))}
    </div>
  );
}

export function DeviceSum({ devices }: { readonly devices: readonly Device[] }) {
  if (devices.length === 0) return null;
  const living = devices.filter(({ state }) => state !== 'failed');
  const sum = (field: 'usedBytes' | 'sizeBytes') =>
    living.reduce((total, device) => total + device[field], 0);
  const healthy = devices.filter((device) => deviceStateOf(device) === 'ok').length;
  const label = `${p.cloud.healthyDevices}: ${w.home.of(integer(healthy), integer(devices.length))}`;
  if (living.length === 0) return <small>{label}</small>;
  return <Meter label={label} used={sum('usedBytes')} max={sum('sizeBytes')} format={size} />;
}
