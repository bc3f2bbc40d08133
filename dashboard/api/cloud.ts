/** Health, devices, the ring and compute hosts, from the control API. */
import { Collection } from '../live/collection.ts';
import { call } from './http.ts';

const root = '/api/control/v1/cloud';

export interface Device {
  /** `d1`; what the API calls its name. */
  readonly id: string;
  readonly node: string;
  readonly zone: number;
  readonly weight: number;
  readonly state: string;
  readonly usedBytes: number;
  readonly freeBytes: number;
  readonly error?: string;
  readonly notice?: string;
}

export interface Health {
  readonly id: 'cloud';
  readonly healthy: boolean;
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  readonly version: string;
  readonly uptimeSeconds: number;
  readonly devices: readonly Device[];
  readonly copies: { readonly comparedSecondsAgo?: number | null };
}

type Told<T extends { readonly id: string }> = Omit<T, 'id'> & { readonly name: string };
const byName = <T extends { readonly name: string }>({ name, ...more }: T) => ({
  id: name,
  ...more,
});

/** A collection of one element. */
export const health = new Collection<Health>(async () => {
  const { status } = await call<{
    status: Omit<Health, 'id' | 'devices'> & { devices: readonly Told<Device>[] };
  }>(`${root}/status`);
  return [{ ...status, id: 'cloud', devices: status.devices.map(byName) }];
});

export interface Ring {
  readonly id: 'ring';
  readonly state: string;
  readonly wave?: number;
  readonly waves?: number;
  readonly moved_bytes?: number;
  readonly planned_bytes?: number;
  readonly waits_for?: readonly string[];
  readonly last_error?: string | null;
  readonly ended_at?: string | null;
}

export const ring = new Collection<Ring>(async () => [
  { ...(await call<{ ring: Omit<Ring, 'id'> }>(`${root}/ring`)).ring, id: 'ring' },
]);

export const isMoving = (change: Ring | undefined): boolean =>
  ['running', 'paused', 'undoing'].includes(change?.state ?? '');

/** New weights, or devices to remove. */
export interface RingRequest {
  readonly weights?: Readonly<Record<string, number>>;
  readonly remove?: readonly string[];
}

export interface Plan {
  readonly bytes: number;
  readonly seconds: number;
  readonly waves: number;
  readonly partitions_touched: number;
  readonly partitions: number;
  readonly devices: readonly {
    readonly device: string;
    readonly arriving_bytes: number;
    readonly leaving_bytes: number;
  }[];
  readonly exposure: { readonly short_of_copies: number; readonly unwell: readonly string[] };
}

export const planOf = async (wish: RingRequest): Promise<Plan> =>
  (await call<{ plan: Plan }>(`${root}/ring/plan`, { method: 'POST', body: wish })).plan;

const touch = (): void => {
  health.touch();
  ring.touch();
};

export async function applyRingChange(wish: RingRequest): Promise<void> {
  await call(`${root}/ring/apply`, { method: 'POST', body: wish });
  touch();
}

/** Controls the running ring change. */
export async function steer(how: 'pause' | 'resume' | 'undo'): Promise<void> {
  await call(`${root}/ring/${how}`, { method: 'POST' });
  touch();
}

export async function addDevice(zone: number, path: string): Promise<string> {
  const body = { zone, ...(path === '' ? {} : { path }) };
  const made = await call<{ device: string }>(`${root}/devices`, { method: 'POST', body });
  touch();
  return made.device;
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
  (await call<{ hosts: readonly Told<Host>[] }>(`${root}/hosts`)).hosts.map(byName),
);

export async function enableHost(name: string, enabled: boolean): Promise<void> {
  await call(`${root}/hosts/${encodeURIComponent(name)}`, { method: 'PUT', body: { enabled } });
  hosts.touch();
}
