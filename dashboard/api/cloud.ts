/** Health, devices, the ring and compute hosts, from the control API. */
import { Collection } from '../live/collection.ts';
import type { JoinedRegion } from './cluster/regions.ts';
import { call, hasStatus, Problem } from './http.ts';

export interface LossForecast {
  readonly survives: boolean;
  readonly consequences: readonly {
    readonly subject: string;
    readonly severity: 'degraded' | 'outage' | 'data-loss';
    readonly text: string;
    readonly remedy?: string;
  }[];
}

export interface Machine {
  readonly name: string;
  readonly address: string;
  readonly region: number | null;
  readonly kind: 'member' | 'storage' | 'compute';
  readonly state: 'up' | 'catching-up' | 'down';
  readonly since: string | null;
  readonly controller: boolean;
  readonly devices: readonly string[];
  readonly ifLost: LossForecast;
  readonly dashboard?: string;
  readonly maintenance?: {
    readonly state: 'entering' | 'active';
    readonly reason: string | null;
    readonly pending: readonly string[];
  };
  readonly drain?: { readonly text: string };
}

export const cloudPath = '/api/control/v1/cloud';

interface Disk {
  readonly health: string;
  readonly isSetAside: boolean;
  readonly latencyUs: number;
  readonly ioErrors: number;
  readonly mountPoint?: string;
  readonly blockDevice?: string;
  readonly drives: readonly {
    readonly serial?: string;
    readonly smart?: { readonly passed: boolean };
  }[];
}

export interface Job {
  readonly name: string;
  readonly subject?: string;
  readonly node: string;
  readonly state: 'running' | 'paused' | 'idle';
  readonly done?: number;
  readonly total?: number;
  readonly unit?: string;
  readonly pausedBecause?: string;
  readonly expectedEndAt?: string;
}

export interface Device {
  /** The API's `name`, such as `d1`. */
  readonly id: string;
  readonly node: string;
  readonly zone: number;
  readonly weight: number;
  readonly class?: string;
  readonly state: string;
  readonly usedBytes: number;
  readonly freeBytes: number;
  /** Includes the device's share of the free space of a shared file system. */
  readonly sizeBytes: number;
  readonly offline?: true;
  readonly catchingUp?: true;
  readonly refilled?: object;
  readonly error?: string;
  readonly notice?: string;
  readonly condition?: string;
  readonly disk?: Disk;
  /** The last report of an unreachable device. */
  readonly lastDisk?: Disk;
}

export const spaceParts = [
  'objectBytes',
  'versionBytes',
  'uploadBytes',
  'otherBytes',
  'redundancyBytes',
  'freeingBytes',
  'unreferencedBytes',
  'overheadBytes',
] as const;
type SpacePart = (typeof spaceParts)[number];

export interface Health {
  readonly id: 'cloud';
  readonly healthy: boolean;
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  readonly version: string;
  readonly commit?: string | null;
  readonly uptimeSeconds: number;
  readonly devices: readonly Device[];
  readonly jobs: readonly Job[];
  readonly degraded: boolean;
  readonly replicas: number;
  readonly machines: readonly Machine[];
  readonly regions: readonly { readonly region: number; readonly ifLost: LossForecast }[];
  readonly joinedRegions: readonly JoinedRegion[];
  readonly ring: Ring;
  readonly capacity: Readonly<
    Record<'rawUsedBytes' | 'rawFreeBytes' | 'usedBytes' | 'freeBytes', number>
  > & {
    readonly sharedFileSystems: readonly (readonly string[])[];
    /** Absent while no device responds, or the controller runs release 0.6. */
    readonly fill?: {
      readonly percent: number;
      readonly devices: readonly string[];
      readonly otherBytes: number;
      readonly rawGrowthBytesPerDay: number | null;
      readonly fullInSeconds: number | null;
      readonly warning: string | null;
      readonly classes?: readonly {
        readonly name: string;
        readonly fullInSeconds: number | null;
      }[];
    };
    /** Absent if all disks are of one class. */
    readonly classes?: readonly {
      readonly name: string;
      readonly rawUsedBytes: number;
      readonly rawFreeBytes: number;
    }[];
    readonly policies?: readonly {
      readonly code: string | null;
      readonly freeBytes: number;
      readonly limitedBy: readonly string[];
    }[];
  };
  /** Absent while the use of space is unknown. */
  readonly space?: Readonly<Record<'totalBytes' | 'savedBytes' | SpacePart, number>>;
  readonly redundancy: Readonly<Record<'partitions' | 'degraded' | 'unavailable', number>> & {
    readonly repair: {
      readonly devices: readonly string[];
      readonly done: number;
      readonly partitions: number;
    } | null;
  };
  readonly copies: {
    readonly comparedSecondsAgo?: number | null;
    readonly fragments: { readonly lacking: number };
  };
  readonly verification: {
    readonly completedAt: string | null;
    readonly lost: number | null;
    readonly unavailable: number | null;
    readonly findings: readonly Readonly<Record<'what' | 'remedy', string>>[];
  };
  readonly backup?: {
    readonly protection?: {
      readonly newest?: { readonly startedUs: number };
      readonly provenUs?: number;
    };
    readonly problems: readonly string[];
  };
  /** A member other than the controller responded. */
  readonly isWithoutController: boolean;
  readonly receivedAt: string;
}

type ApiRecord<T extends { readonly id: string }> = Omit<T, 'id'> & { readonly name: string };
const byName = <T extends { readonly name: string }>({ name, ...more }: T) => ({
  id: name,
  ...more,
});

/** A machine that lost power refuses no connection, so only a time limit notices it. */
export async function callWithTimeout<T>(path: string, limitMs: number): Promise<T> {
  const signal = AbortSignal.timeout(limitMs);
  try {
    return await call<T>(path, { signal }).catch((error: unknown) => {
      // The controller died during the request. The member answers the next request itself.
      if (hasStatus(error, 502)) return call<T>(path, { signal });
      throw error;
    });
  } catch (error) {
    throw signal.aborted ? new Problem(String(error), { status: 0, code: 'unreachable' }) : error;
  }
}

/** A collection of one element. After a failure it waits longer, in case the cloud is only slow. */
export const health: Collection<Health> = new Collection<Health>(async () => {
  const { status, without_controller } = await callWithTimeout<{
    status: Omit<Health, 'id' | 'devices'> & { devices: readonly ApiRecord<Device>[] };
    without_controller?: true;
  }>(`${cloudPath}/status`, health.items.peek() && !health.problem.peek() ? 6_000 : 20_000);
  // As for its weights, a machine divides a file system among its own devices only.
  const sharers = ({ name, node }: ApiRecord<Device>) => {
    const group = status.capacity.sharedFileSystems.find((names) => names.includes(name)) ?? [name];
    return status.devices.filter((one) => one.node === node && group.includes(one.name)).length;
  };
  const devices = status.devices.map((device) => ({
    ...byName(device),
    sizeBytes: device.usedBytes + device.freeBytes / sharers(device),
  }));
  return [
    {
      ...status,
      id: 'cloud',
      devices,
      isWithoutController: without_controller === true,
      receivedAt: new Date().toISOString(),
    },
  ];
}, 1_000);

export interface Ring {
  readonly state: string;
  readonly wave?: number;
  readonly waves?: number;
  readonly moved_bytes?: number;
  readonly planned_bytes?: number;
  readonly waits_for?: readonly string[];
  readonly last_error?: string | null;
  readonly ended_at?: string | null;
}

export const isMoving = (change: Ring | undefined): boolean =>
  ['running', 'paused', 'undoing'].includes(change?.state ?? '');

export interface RingRequest {
  readonly weights?: Readonly<Record<string, number>>;
  readonly remove?: readonly string[];
  /** Like `remove`, unless the cloud needs these devices. */
  readonly retire?: readonly string[];
  /** Accepts what the plan `lowers`. */
  readonly force?: boolean;
}

export interface Plan {
  readonly replicas?: {
    readonly before: number;
    readonly after: number;
    readonly limit?: { readonly wanted: number; readonly because: string };
  };
  readonly kept_because?: string;
  readonly lowers?: string;
  readonly bytes: number;
  readonly seconds: number;
  readonly waves: number;
  readonly partitions_touched: number;
  readonly partitions: number;
  readonly devices: readonly {
    readonly device: string;
    readonly node: string;
    readonly share_after: number;
    readonly arriving_bytes: number;
    readonly leaving_bytes: number;
  }[];
  readonly exposure: {
    readonly short_of_copies: number;
    readonly unwell: readonly string[];
    readonly needed: readonly { readonly node: string }[];
    readonly policies_unusable: readonly string[];
  };
}

export const planOf = async (request: RingRequest): Promise<Plan> =>
  (
    await call<{ plan: Plan }>(`${cloudPath}/ring/plan`, {
      method: 'POST',
      body: request,
      mayBeRefused: true,
    })
  ).plan;

export async function applyRingChange(request: RingRequest): Promise<Plan> {
  const options = { method: 'POST', body: request } as const;
  const { plan } = await call<{ plan: Plan }>(`${cloudPath}/ring/apply`, options);
  health.touch();
  return plan;
}

export async function controlRingChange(how: 'pause' | 'resume' | 'undo'): Promise<void> {
  await call(`${cloudPath}/ring/${how}`, { method: 'POST' });
  health.touch();
}

/** A folder in the data folder, for trials. */
export async function addDevice(): Promise<void> {
  await call(`${cloudPath}/devices`, { method: 'POST', body: {} });
  health.touch();
}

/** Returns the plan that has been started, if the ring needs a change. */
export async function addDisks(paths: readonly string[]): Promise<Plan | null> {
  const request = { method: 'POST', body: { paths } } as const;
  const added = await call<{ addition: { plan: Plan | null } }>(`${cloudPath}/disks`, request);
  health.touch();
  return added.addition.plan;
}

export interface Host {
  readonly id: string;
  readonly state: string;
  readonly enabled: boolean;
  readonly disabled_reason: string | null;
  readonly servers: number;
  readonly vcpus: number;
  readonly vcpus_used: number;
  readonly memory_mib: number;
  readonly memory_used_mib: number;
}

export const hosts = new Collection<Host>(async () =>
  (await call<{ hosts: readonly ApiRecord<Host>[] }>(`${cloudPath}/hosts`)).hosts.map(byName),
);

export async function enableHost(name: string, enabled: boolean): Promise<void> {
  await call(`${cloudPath}/hosts/${encodeURIComponent(name)}`, {
    method: 'PUT',
    body: { enabled },
  });
  hosts.touch();
}
