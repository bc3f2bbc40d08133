/** Computes the machines, regions and redundancy of `status` from devices and roles. Pure. */
import type { Code } from '#quorum';
import { advice } from '../advice/advice.ts';
import type { ClusterMap } from '../cluster-map.ts';
import type { Membership } from '../membership.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import type {
  ClusterMachineStatus,
  Consequence,
  LossForecast,
  MachineReport,
  RedundancyStatus,
  RingRegionStatus,
} from './machine-types.ts';
import { type StorageState, storageConsequences } from './storage-loss.ts';

export interface MachineStatusInput {
  readonly membership: Pick<Membership, 'map' | 'view' | 'devices'>;
  /** By ring ID. */
  readonly devices: ReadonlyMap<number, RingDeviceStatus>;
  readonly reports: readonly MachineReport[];
  readonly codes: readonly Code[];
  /** Partitions that the running repair pass has finished. */
  readonly repaired: number;
  /** The reporting machine. */
  readonly self: { readonly host: string; readonly sinceUs: number };
}

export interface MachinesSummary {
  readonly machines: readonly ClusterMachineStatus[];
  readonly regions: readonly RingRegionStatus[];
  readonly redundancy: RedundancyStatus;
}

/** A cloud without members has one machine that runs its APIs. */
const soleController = ({ nodes }: ClusterMap): MachineReport => ({
  name: 'controller',
  kind: 'member',
  controller: true,
  ifLost: [
    {
      subject: 'control plane',
      severity: 'data-loss',
      text: 'its APIs would stop, and the keys would have to be restored from a backup',
      remedy: soleControllerRemedy(nodes),
    },
  ],
});

function soleControllerRemedy(nodes: ClusterMap['nodes']): string {
  const backup = 'run `pileus backup create PLACE` regularly';
  if (nodes.length === 0) return `add members: ${advice('add-member', {})}. Until then, ${backup}`;
  // The nodes of `prepare` have no fingerprint, and their cloud cannot have members.
  if (nodes.every(({ fingerprint }) => fingerprint === undefined)) return backup;
  return `${advice('convert-nodes', {})}. Until then, ${backup}`;
}

export function storageStateOf(
  input: Pick<MachineStatusInput, 'membership' | 'devices' | 'codes'>,
): StorageState {
  const { view, map } = input.membership;
  const unusable = idsOf(
    input,
    ({ state, refilled }) => state === 'failed' || refilled !== undefined,
  );
  return { view, unusable, replicas: map.ring.replicaCount, codes: input.codes };
}

export function machineStatus(input: MachineStatusInput): MachinesSummary {
  const { map } = input.membership;
  const storage = storageStateOf(input);
  const hasMembers = input.reports.some(({ kind }) => kind === 'member');
  const reports = hasMembers ? input.reports : [soleController(map), ...input.reports];
  const namesOf = (kind: MachineReport['kind']) =>
    reports.flatMap((report) => (report.kind === kind ? report.name : []));
  const names = new Set([
    ...namesOf('member'),
    ...map.nodes.map(({ name }) => name),
    ...namesOf('compute'),
  ]);
  const machines = [...names].map((name) => machineLine(name, { ...input, reports }, storage));
  return {
    machines,
    regions: regionLines(input, storage, machines),
    redundancy: redundancyOf(input, storage.unusable),
  };
}

function machineLine(
  name: string,
  input: MachineStatusInput,
  storage: StorageState,
): ClusterMachineStatus {
  const { membership, self } = input;
  const reports = input.reports.filter((report) => report.name === name);
  const reported: MachineReport = Object.assign({}, ...reports);
  const ids = idsOf(input, ({ node }) => node === name);
  const devices = [...ids].flatMap((id) => input.devices.get(id) ?? []);
  const [contact] = [...ids].map((id) => membership.devices.get(id)?.contact);
  const state = stateOf(devices, reported);
  const isLocal =
    contact === undefined &&
    (ids.size > 0 || (reported.controller === true && membership.map.members === undefined));
  const isConfirmed = contact?.isResponsive === (state !== 'down');
  const sinceUs = isLocal ? self.sinceUs : isConfirmed ? contact?.sinceUs : undefined;
  const node = membership.map.nodes.find((one) => one.name === name);
  const { brokenLinks = [] } = reported;
  return {
    name,
    address:
      (reported.kind === 'member' ? reported.address : undefined) ??
      node?.host ??
      reported.address ??
      (isLocal ? self.host : ''),
    zone: devices[0]?.zone ?? null,
    region: devices[0]?.region ?? null,
    kind: reported.kind ?? 'storage',
    state,
    since: sinceUs === undefined ? null : new Date(sinceUs / 1000).toISOString(),
    controller: reported.controller === true,
    roundTripMs:
      contact?.roundTripMs === undefined ? null : Math.round(contact.roundTripMs * 10) / 10,
    devices: devices.map((device) => device.name),
    ifLost: forecastOf([
      ...storageConsequences(storage, { of: 'machine', devices: ids }),
      ...reports.flatMap(({ ifLost = [] }) => ifLost),
    ]),
    ...(reported.maintenance && { maintenance: reported.maintenance }),
    ...(reported.dashboard && { dashboard: reported.dashboard }),
    ...(brokenLinks.length > 0 && { brokenLinks }),
    ...(reported.drain && { drain: reported.drain }),
  };
}

function stateOf(
  devices: readonly RingDeviceStatus[],
  { up, kind }: MachineReport,
): ClusterMachineStatus['state'] {
  if (devices.length === 0) return up === false ? 'down' : 'up';
  const isRunning = kind === 'member' && up === true;
  if (!isRunning && devices.every(({ offline }) => offline === true)) return 'down';
  return devices.some(isBeingRepaired) ? 'catching-up' : 'up';
}

function regionLines(
  input: MachineStatusInput,
  storage: StorageState,
  machines: readonly ClusterMachineStatus[],
): RingRegionStatus[] {
  const regions = new Set(machines.flatMap(({ region }) => region ?? []));
  return [...regions]
    .sort((one, other) => one - other)
    .map((region) => {
      const devices = idsOf(input, (device) => device.region === region);
      return {
        region,
        machines: machines.filter((one) => one.region === region).map(({ name }) => name),
        ifLost: forecastOf(storageConsequences(storage, { of: 'region', devices })),
      };
    });
}

function redundancyOf(input: MachineStatusInput, unusable: ReadonlySet<number>): RedundancyStatus {
  const { view } = input.membership;
  const partitions = view.partitionCount;
  const incomplete = new Set([...unusable, ...idsOf(input, isBeingRepaired)]);
  if (incomplete.size === 0) return { partitions, degraded: 0, unavailable: 0, repair: null };
  const devices = [...input.devices.values()].filter(isBeingRepaired).map(({ name }) => name);
  return {
    partitions,
    degraded: exposureOf(view).withReplicaOn(incomplete),
    unavailable: exposureOf(view).withoutQuorum(unusable),
    repair: devices.length === 0 ? null : { devices, done: input.repaired, partitions },
  };
}

/** Several members may report the same consequence. */
export function forecastOf(all: readonly Consequence[]): LossForecast {
  const consequences = [...new Map(all.map((one) => [one.text, one])).values()];
  return { survives: consequences.every(({ severity }) => severity === 'degraded'), consequences };
}

const isBeingRepaired = ({ catchingUp, refilled }: RingDeviceStatus): boolean =>
  catchingUp === true || refilled !== undefined;

const idsOf = (
  { devices }: Pick<MachineStatusInput, 'devices'>,
  matches: (device: RingDeviceStatus) => boolean,
): Set<number> => new Set([...devices].flatMap(([id, device]) => (matches(device) ? id : [])));
