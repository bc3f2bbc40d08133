/** Requests that arrive while a device of their server is being changed. */
import { afterAll, expect, test, vi } from 'vitest';
import { type Clock, Failure, systemClock } from '#common';
import { until } from '#common/testing/until';
import { tablesOf, updateRows } from '#core/state';
import { imageId, startComputeCloud } from './testing/cloud.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

type Cancellable = { operation: { id: string; cancel_asked: number } };

let aheadUs = 0;
const clock: Clock = Object.assign(Object.create(systemClock), {
  latestUs: () => systemClock.latestUs() + aheadUs,
});
const volumes = memoryVolumes();
const cloud = await startComputeCloud({ volumes, clock });
afterAll(() => cloud.close());
const hypervisor = cloud.hypervisors.get('one');
if (hypervisor === undefined) throw new Error('no such host');

async function newServer(): Promise<string> {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none' };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  await cloud.settled();
  return created.body.server.id;
}

const newVolume = () =>
  volumes.add(`00000000-0000-4000-8000-${String(volumes.kept.size).padStart(12, '0')}`);
const pathOf = (server: string) => `/servers/${server}/os-volume_attachments`;
const attach = (server: string, volumeId = newVolume()) =>
  cloud.call('member', 'POST', pathOf(server), { volumeAttachment: { volumeId } });
const attached = async (server: string): Promise<{ device: string }[]> =>
  (await cloud.call('member', 'GET', pathOf(server))).body.volumeAttachments;

test('24 concurrent attachments get different device names', async () => {
  const server = await newServer();
  const answers = await Promise.all(Array.from({ length: 24 }, () => attach(server)));
  expect(answers.map(({ status }) => status)).toEqual(Array(24).fill(200));
  const devices = answers.map(({ body }) => body.volumeAttachment.device).sort();
  expect(new Set(devices).size).toBe(24);
  expect((await attached(server)).map(({ device }) => device).sort()).toEqual(devices);
});

test('of two servers that ask for one volume, one is refused', async () => {
  const [servers, volume] = [[await newServer(), await newServer()], newVolume()];
  const answers = await Promise.all(servers.map((server) => attach(server, volume)));
  const statuses = answers.map(({ status }) => status);
  expect(statuses.toSorted()).toEqual([200, 400]);
  expect(volumes.holders(volume)).toBe(servers[statuses.indexOf(200)]);
});

test('a failed attachment is reported with its cause, and frees the volume', async () => {
  const [server, volume] = [await newServer(), newVolume()];
  const failure = new Failure('conflict', 'no-slot', 'The guest has no free slot');
  const plug = vi.spyOn(hypervisor, 'plugDisk').mockRejectedValue(failure);
  const { status, body } = await attach(server, volume);
  plug.mockRestore();
  expect([status, body.badRequest?.message]).toEqual([
    400,
    `Attaching volume ${volume} to server ${server} failed: The guest has no free slot`,
  ]);
  expect([volumes.holders(volume), await attached(server)]).toEqual(['available', []]);
});

test('only a device change that is overdue makes the next request fail', async () => {
  const server = await newServer();
  const answered = Promise.withResolvers<void>();
  const plug = vi.spyOn(hypervisor, 'plugDisk').mockImplementation(() => answered.promise);
  const stuck = attach(server);
  await until(() => expect(plug).toHaveBeenCalled());
  aheadUs = 3_600_000_000;
  expect((await attach(server)).status).toBe(409);
  aheadUs = 0;
  const waiting = attach(server);
  answered.resolve();
  expect([(await stuck).status, (await waiting).status]).toEqual([200, 200]);
  plug.mockRestore();
});

test('an attachment that is cancelled before its first step frees the volume', async () => {
  const [server, volume] = [await newServer(), newVolume()];
  const start = cloud.operations.start.bind(cloud.operations);
  const starting = vi.spyOn(cloud.operations, 'start').mockImplementationOnce(async (spec, tx) => {
    const operation = await start(spec, tx);
    if (tx === undefined) throw new Error('a request starts its operation in a transaction');
    await updateRows(
      tablesOf<Cancellable>(tx),
      'operation',
      { id: operation.id },
      { cancel_asked: 1 },
    );
    return operation;
  });
  expect((await attach(server, volume)).status).toBe(409);
  starting.mockRestore();
  expect([volumes.holders(volume), await attached(server)]).toEqual(['available', []]);
});
