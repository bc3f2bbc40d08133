/** Random concurrent calls of the volume API, after which no status may be transient. */
import { expect } from 'vitest';
import { seededRandom } from '#common';
import type { ServiceResponse, VolumeCloud } from './cloud.ts';

export interface Storm {
  readonly seed: number;
  readonly calls: number;
  readonly atOnce: number;
  /** A further kind of call, on a recently seen volume. Returns an HTTP status. */
  readonly also?: (volumeId: string) => Promise<number>;
}

const recent = 30;

type Kind = 'volume' | 'snapshot' | 'attachment';

const callOf = (cloud: VolumeCloud) => (method: string, path: string, body?: object) =>
  cloud.call('member', method, path, body, '3.70');

/** Returns the count of each HTTP status. */
export async function storm(cloud: VolumeCloud, how: Storm): Promise<Map<number, number>> {
  const { seed, calls, atOnce, also } = how;
  const call = callOf(cloud);
  const random = seededRandom(seed);
  // Picks among the newest, because most older ones are deleted.
  const pick = <T>(from: readonly T[]): T | undefined =>
    from.slice(-recent)[random.below(Math.min(from.length, recent) || 1)];
  const ids: Record<Kind, string[]> = { volume: [], snapshot: [], attachment: [] };
  const make = async (kind: Kind, body: object): Promise<ServiceResponse> => {
    const answer = await call('POST', `/${kind}s`, { [kind]: body });
    if (answer.status < 300) ids[kind].push(answer.body[kind].id);
    return answer;
  };
  const { volume, snapshot, attachment } = ids;
  const kinds = [
    () => make('volume', { size: 1 }),
    () => make('volume', { source_volid: pick(volume) ?? null, size: 1 }),
    () => make('volume', { snapshot_id: pick(snapshot) ?? null, size: 1 }),
    () => make('snapshot', { volume_id: pick(volume) }),
    () => make('attachment', { volume_uuid: pick(volume), connector: { host: 'h' } }),
    () => call('POST', `/attachments/${pick(attachment)}/action`, { 'os-complete': null }),
    () => call('DELETE', `/attachments/${pick(attachment)}`),
    () => call('DELETE', `/attachments/${pick(attachment)}`),
    () => call('DELETE', `/snapshots/${pick(snapshot)}`),
    () => call('DELETE', `/volumes/${pick(volume)}`),
    () => call('DELETE', `/volumes/${pick(volume)}?cascade=true`),
    () => call('POST', `/volumes/${pick(volume)}/action`, { 'os-extend': { new_size: 2 } }),
    ...(also === undefined ? [] : [async () => ({ status: await also(pick(volume) ?? 'none') })]),
  ];
  const statuses = new Map<number, number>();
  for (let done = 0; done < calls; done += atOnce) {
    const burst = Array.from({ length: atOnce }, async () => {
      const { status } = await (pick(kinds) ?? (() => call('GET', '/volumes')))();
      statuses.set(status, (statuses.get(status) ?? 0) + 1);
    });
    await Promise.all(burst);
    // Let the operations finish, so that the next burst acts on their results.
    await cloud.settled();
  }
  // A refusal must be a client error, and never a server error.
  expect([...statuses.keys()].filter((status) => status >= 500)).toEqual([]);
  const answered = JSON.stringify(Object.fromEntries(statuses));
  expect(statuses.get(202) ?? 0, answered).toBeGreaterThan(calls / 10);
  return statuses;
}

export interface ListedResource {
  readonly id: string;
  readonly status: string;
  readonly size: number;
}

/** Lists all resources, and fails if any has a transient status. */
export async function settledRows(cloud: VolumeCloud) {
  const call = callOf(cloud);
  const volumes: ListedResource[] = (await call('GET', '/volumes/detail')).body.volumes;
  const snapshots: ListedResource[] = (await call('GET', '/snapshots/detail')).body.snapshots;
  const attachments: ListedResource[] = (await call('GET', '/attachments')).body.attachments;
  const settled = new Set(['available', 'in-use', 'reserved', 'attaching']);
  expect(volumes.filter(({ status }) => !settled.has(status))).toEqual([]);
  expect(snapshots.filter(({ status }) => status !== 'available')).toEqual([]);
  return { volumes, snapshots, attachments };
}
