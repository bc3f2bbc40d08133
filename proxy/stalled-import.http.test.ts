/** Listings that wait for an import's source leave the workspace to the other listings. */
import { expect, onTestFinished, test } from 'vitest';
import { MemoryBudget, VirtualClock } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { importField, importingField } from '#objects';
import { MemorySource } from '../objects/testing/memory-source.ts';
import { updateNamed } from '../objects/testing/update-named.ts';
import { startS3TestServer } from './s3/testing/s3-test-server.ts';
import { send } from './s3/testing/signed-client.ts';

class StalledSource extends MemorySource {
  readonly recovery = Promise.withResolvers<void>();
  listings = 0;

  override async *list(range: Parameters<MemorySource['list']>[0]) {
    this.listings += 1;
    await this.recovery.promise;
    yield* super.list(range);
  }
}

test("a stalled source holds up no listing of the project's other buckets", async () => {
  // The budget under a limit of 512 MiB, in which a project builds three listings at a time.
  const memory = new MemoryBudget({ clock: new VirtualClock(), bytes: 141 * 2 ** 20 });
  const source = new StalledSource('off');
  const world = await startS3TestServer({
    memoryBudget: memory,
    importHost: {
      open: () => source,
      defaultEncryption: () => undefined,
      scheduleExpiry: async () => undefined,
    },
  });
  onTestFinished(async () => {
    source.recovery.resolve();
    await world.close();
  });
  for (const path of ['/imported', '/local']) await send(world, { method: 'PUT', path });
  const config = { id: 'one', source: 'old', bucket: 'imported', state: 'active' };
  const options = { hasVersions: false, bytesPerSecond: 0, follows: true };
  await updateNamed(world.objects, 'AUTH_blue', 'imported', ({ system }) => ({
    system: {
      ...system,
      [importField]: JSON.stringify({ ...config, ...options }),
      [importingField]: config.id,
    },
  }));
  const headers = { 'x-auth-token': 'token-blue' };
  const stalled = Array.from({ length: 3 }).flatMap(() => [
    send(world, { path: '/imported?list-type=2' }),
    fetch(`${world.swift}/AUTH_blue/imported?format=json`, { headers }),
  ]);
  const { workspace } = memory;
  await until(() => source.listings + workspace.waiting === stalled.length);
  expect(source.listings).toBe(3);
  for (const path of ['/local', '/']) expect((await send(world, { path })).status).toBe(200);
  source.recovery.resolve();
  for (const { status } of await Promise.all(stalled)) expect(status).toBe(200);
  expect([workspace.inUse, workspace.waiting]).toEqual([0, 0]);
});
