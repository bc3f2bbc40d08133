/**
 * Hundreds of random concurrent volume API calls leave no transitional state, no quota drift and no
 * leaked blob. PILEUS_TEST_CLONES first creates that many volumes from one image.
 */
// @needs images

import { afterAll, beforeAll, expect, it } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { TestCloud } from '../support/cloud.ts';
import { startSimulated } from '../support/light-clouds.ts';
import { ProjectClient } from '../support/project-client.ts';
import { VolumeApi, type VolumeApiResponse } from '../support/volume-api.ts';

const calls = casesOf({ usual: 500, all: 1000 });
const atOnce = 24;
const clones = Number(process.env.PILEUS_TEST_CLONES ?? '40');
const busy = /ing$/;

let cloud: TestCloud;
let api: VolumeApi;
let seed = Number(process.env.PILEUS_TEST_SEED ?? 1) || 1;
beforeAll(async () => {
  cloud = await startSimulated('volume-calls');
  api = await VolumeApi.open(cloud);
  const most = { volumes: -1, snapshots: -1, gigabytes: -1, per_volume_gigabytes: -1 };
  await api.ok('PUT', `/os-quota-sets/${api.project}`, { quota_set: most });
});
afterAll(() => cloud.remove());

/** The calls are deterministic, but their interleaving is not. */
function pick<T>(from: readonly T[]): T | undefined {
  seed = (seed * 48_271) % 2_147_483_647;
  return from[seed % Math.max(from.length, 1)];
}

interface Listed {
  readonly id: string;
  readonly status: string;
}

/** Reads all pages. */
async function listed(kind: 'volumes' | 'snapshots' | 'attachments'): Promise<Listed[]> {
  const path = kind === 'attachments' ? '/attachments' : `/${kind}/detail`;
  const all: Listed[] = [];
  for (let page: Listed[] = []; ;) {
    const marker = page.at(-1)?.id;
    page = (
      await api.ok('GET', `${path}?limit=1000${marker === undefined ? '' : `&marker=${marker}`}`)
    )[kind];
    all.push(...page);
    if (page.length < 1000) return all;
  }
}

async function blobs(): Promise<number> {
  const text = await (await fetch(cloud.info.endpoints.metrics)).text();
  const counts = [...text.matchAll(/^pileus_device_blobs\{[^}]*\} (\d+)$/gm)];
  expect(counts.length).toBeGreaterThan(0);
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}

it('random concurrent calls leave no transitional state and no leaked blob', async () => {
  const image = await makeImage();
  const before = await blobs();
  const wanted = { volume: { size: 1, imageRef: image } };
  await inBursts(clones, () => api.call('POST', '/volumes', wanted));
  await until(
    () => listed('volumes'),
    (all) => all.filter(({ status }) => status === 'available').length >= clones,
  );
  const statuses = await storm(image);
  expect([...statuses.keys()].filter((status) => status >= 500)).toEqual([]);
  expect(statuses.get(202) ?? 0).toBeGreaterThan(calls / 10);

  await until(
    async () => [...(await listed('volumes')), ...(await listed('snapshots'))],
    (all) => !all.some(({ status }) => busy.test(status) && status !== 'attaching'),
  );
  const [volumes, snapshots] = [await listed('volumes'), await listed('snapshots')];
  const fine = new Set(['available', 'in-use', 'reserved', 'attaching']);
  const messages = (await api.ok('GET', '/messages')).messages.map(
    (one: { readonly user_message: string }) => one.user_message,
  );
  const unfit = [...volumes, ...snapshots].filter(({ status }) => !fine.has(status));
  expect(unfit.map(({ id, status }) => `${id} ${status} ${messages}`)).toEqual([]);
  const { quota_set: used } = await api.ok('GET', `/os-quota-sets/${api.project}?usage=true`);
  expect(used.volumes.in_use).toBe(volumes.length);
  expect(used.snapshots.in_use).toBe(snapshots.length);

  for (const { id } of await listed('attachments')) await api.ok('DELETE', `/attachments/${id}`);
  for (const { id } of volumes) await api.ok('DELETE', `/volumes/${id}?cascade=true`);
  await until(
    () => listed('volumes'),
    (all) => all.length === 0,
  );
  await until(blobs, (count) => count <= before);
});

async function makeImage(): Promise<string> {
  const id = await new ProjectClient(cloud).uploadImage('small', Buffer.alloc(4 << 20, 7));
  // The image's base volume is created with the first volume that uses it.
  const { volume } = await api.ok('POST', '/volumes', {
    volume: { size: 1, imageRef: id },
  });
  await until(
    () => listed('volumes'),
    ([one]) => one?.status === 'available',
  );
  await api.ok('DELETE', `/volumes/${volume.id}`);
  await until(
    () => listed('volumes'),
    (all) => all.length === 0,
  );
  return id;
}

async function inBursts(
  count: number,
  call: () => Promise<VolumeApiResponse>,
): Promise<VolumeApiResponse[]> {
  const answers: VolumeApiResponse[] = [];
  for (let done = 0; done < count; done += atOnce) {
    const burst = Array.from({ length: Math.min(atOnce, count - done) }, call);
    answers.push(...(await Promise.all(burst)));
  }
  return answers;
}

async function storm(image: string): Promise<Map<number, number>> {
  const ids: Record<'volume' | 'snapshot' | 'attachment', string[]> = {
    volume: (await listed('volumes')).map(({ id }) => id).slice(0, 20),
    snapshot: [],
    attachment: [],
  };
  const make = async (kind: keyof typeof ids, path: string, wanted: object) => {
    const answer = await api.call('POST', path, { [kind]: wanted });
    if (answer.status < 300) ids[kind].push(answer.body[kind].id);
    return answer;
  };
  const kinds = [
    () => make('volume', '/volumes', { size: 1 }),
    () => make('volume', '/volumes', { size: 1, imageRef: image }),
    () => make('volume', '/volumes', { size: 1, source_volid: pick(ids.volume) }),
    () => make('volume', '/volumes', { size: 1, snapshot_id: pick(ids.snapshot) }),
    () => make('snapshot', '/snapshots', { volume_id: pick(ids.volume) }),
    () => make('snapshot', '/snapshots', { volume_id: pick(ids.volume) }),
    () =>
      make('attachment', '/attachments', {
        volume_uuid: pick(ids.volume),
        connector: { host: 'h' },
      }),
    () => api.call('POST', `/attachments/${pick(ids.attachment)}/action`, { 'os-complete': null }),
    () => api.call('DELETE', `/attachments/${pick(ids.attachment)}`),
    () => api.call('DELETE', `/attachments/${pick(ids.attachment)}`),
    () => api.call('DELETE', `/snapshots/${pick(ids.snapshot)}`),
    () => api.call('DELETE', `/volumes/${pick(ids.volume)}`),
    () => api.call('DELETE', `/volumes/${pick(ids.volume)}?cascade=true`),
    () => api.call('POST', `/volumes/${pick(ids.volume)}/action`, { 'os-extend': { new_size: 2 } }),
  ];
  const statuses = new Map<number, number>();
  const answers = await inBursts(calls, () =>
    (pick(kinds) ?? (() => api.call('GET', '/volumes')))(),
  );
  for (const { status } of answers) statuses.set(status, (statuses.get(status) ?? 0) + 1);
  return statuses;
}
