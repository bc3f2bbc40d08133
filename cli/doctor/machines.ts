/** Machines, regions and single points of failure, as `status` and `doctor` print them. */
import { advice } from '#membership/advice/advice';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { MachinesSummary } from '#membership/status/machine-status';
import type {
  ClusterMachineStatus,
  LossForecast,
  RedundancyStatus,
} from '#membership/status/machine-types';
import { renderTable } from '../commands/table.ts';

type Reported = MachinesSummary & Pick<CloudStatus, 'resilience'>;

export function renderMachines(status: Reported): string[] {
  const { machines, redundancy } = status;
  const failures = singleFailures(status);
  if (machines.length === 1) return failures;
  const survivesAny = machines.every(({ state, ifLost }) => state === 'down' || ifLost.survives);
  const headings = [
    'machine',
    'address',
    'region',
    'zone',
    'role',
    'state',
    'round trip',
    'if lost',
  ];
  return [
    '',
    renderTable(headings, machines.map(cellsOf)),
    '',
    ...renderRedundancy(redundancy),
    ...(survivesAny ? [survivesMachine] : []),
    ...(survivesAny && status.resilience?.survives === 'machine' ? [] : renderResilience(status)),
    ...failures,
  ];
}

const survivesMachine = 'This cloud survives the loss of any one machine.';

function renderResilience({ resilience }: Reported): string[] {
  const { survives, losesMajority } = resilience;
  if (survives === null) return ['Its data would not stay available if one more device failed.'];
  const caveat = losesMajority
    ? `, but the cloud stops without a ${survives} that has half of the members`
    : '';
  return [`The largest loss that its data survives is that of any one ${survives}${caveat}.`];
}

/** One line for each machine or region whose loss the cloud would not survive. */
export function singleFailures({ machines, regions }: Reported): string[] {
  if (machines.length === 1)
    return [
      `This cloud would not survive the loss of its only machine. Keep backups, or add two machines: ${advice('add-member', {})}.`,
    ];
  return [
    ...machines.flatMap(({ name, state, ifLost }) =>
      state === 'down' ? [] : renderLoss(`machine ${name}`, ifLost),
    ),
    ...regions.flatMap(({ region, ifLost }) =>
      regions.length > 1 ? renderLoss(`region ${region}`, ifLost) : [],
    ),
  ];
}

function renderLoss(what: string, { survives, consequences }: LossForecast): string[] {
  if (survives) return [];
  const severe = consequences.filter(({ severity }) => severity !== 'degraded');
  const remedies = [...new Set(severe.flatMap(({ remedy }) => remedy ?? []))];
  const advice = remedies.length === 0 ? '' : ` Remedy: ${remedies.join('; ')}`;
  return [`If ${what} were lost: ${severe.map(({ text }) => text).join('; ')}.${advice}`];
}

function cellsOf(machine: ClusterMachineStatus): string[] {
  const { name, address, region, zone, kind, state, controller, roundTripMs, ifLost } = machine;
  const losesData = ifLost.consequences.some(({ severity }) => severity === 'data-loss');
  return [
    name,
    address,
    String(region ?? '-'),
    String(zone ?? '-'),
    controller ? 'controller' : kind,
    [state.replace('-', ' '), ...remarksOn(machine)].join(', '),
    roundTripMs === null || state === 'down' ? '-' : `${roundTripMs} ms`,
    ifLost.survives ? 'survives' : losesData ? 'data loss' : 'outage',
  ];
}

function remarksOn({ maintenance, drain }: ClusterMachineStatus): string[] {
  if (maintenance !== undefined)
    return [maintenance.state === 'active' ? 'maintenance' : 'entering maintenance'];
  return drain === undefined || ['scheduled', 'blocked'].includes(drain.state) ? [] : [drain.state];
}

function renderRedundancy({
  partitions,
  degraded,
  unavailable,
  repair,
}: RedundancyStatus): string[] {
  if (degraded === 0) return [];
  const share = (count: number) => `${Math.ceil((100 * count) / partitions)} %`;
  const progress =
    repair === null ? '' : `; repairing ${repair.devices.join(', ')}: ${repair.done} done`;
  return [
    `${share(degraded)} of the data lacks a replica, and ${share(unavailable)} is unavailable${progress}.`,
  ];
}
