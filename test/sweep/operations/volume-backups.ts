/** An entry for each of the gateway's calls for backups without a database. */

import { crc32 } from 'node:zlib';
import { type BackupCalls, backupCalls } from '#block-gateway';
import { unlimitedMemory } from '#common';
import { testKeys } from '../../../block-gateway/testing/volumes-fixture.ts';
import { restoreInto } from '../../../block-gateway/volumes/backups/restore.ts';
import { Violation } from '../fixture/fixture.ts';
import type { Subject } from '../fixture/kinds.ts';
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { idOf } from '../machine/memory-volumes.ts';
import { type Entry, type Operation, readsOnly } from './operation.ts';

async function sceneOf(cloud: MemoryCloud, at: Subject, made = '') {
  const calls = backupCalls(await cloud.machine.volumes());
  const place = { store: cloud.machine.stores.backups, id: 'place' };
  return { cloud, calls, place, name: at.volume, volume: idOf(at.volume), made };
}

type Scene = Awaited<ReturnType<typeof sceneOf>>;
type Step = (scene: Scene) => Promise<unknown>;

function calling(act: Step, prepare: Step): Operation<MemoryCloud> {
  return {
    on: ['ciphered', 'clone'],
    changes: ['backups'],
    isResumed: true,
    prepare: async (cloud, at) => prepare(await sceneOf(cloud, at)),
    act: async (cloud, at, made) => act(await sceneOf(cloud, at, made)),
    shows: async (cloud, at) => restoredSums(await sceneOf(cloud, at)),
  };
}

/** The distinct contents of the backups that are listed as finished. */
async function restoredSums({ calls, place, volume }: Scene): Promise<number[]> {
  const sums = new Set<number>();
  for (const { backup: prefix, state, sizeBytes = 0 } of await calls.list(place, volume)) {
    if (state === 'unfinished') continue;
    const all = Buffer.alloc(sizeBytes);
    const write = async (offset: number, data: Buffer, from: number, length: number) =>
      void data.copy(all, offset, from, from + length);
    await restoreInto(
      { sizeBytes, write },
      { ...place, record: { prefix, chain: [] } },
      { keys: testKeys, memoryBudget: unlimitedMemory },
    );
    sums.add(crc32(all));
  }
  return [...sums];
}

const create = async ({ calls, place, volume }: Scene) =>
  (await calls.create(place, { volume, whole: true })).prefix;

/** Returns a backup, after which the volume has changed. */
async function backedUp(scene: Scene): Promise<string> {
  const backup = await create(scene);
  await scene.cloud.volumes.write(scene.name, scene.cloud.contents.fresh);
  return backup;
}

const remove = ({ calls, place, volume, made }: Scene) =>
  calls.delete(place, { volume, backups: [made] });

export const backupTable: Readonly<Record<keyof BackupCalls, Entry<MemoryCloud>>> = {
  create: calling(create, backedUp),
  delete: {
    variants: {
      parent: calling(remove, (scene) => backedUp(scene).finally(() => create(scene))),
      last: calling(async (scene) => {
        await remove(scene);
        if (scene.cloud.machine.stores.backupCount > 0) throw new Violation('objects remain');
      }, backedUp),
    },
  },
  restore: {
    ...calling(
      ({ calls, place, made }) => calls.restore(place, { backup: made }),
      (scene) => create(scene).finally(() => scene.cloud.volumes.delete(scene.name)),
    ),
    changes: ['volume source', 'snapshot'],
  },
  pinTogether: { exempt: 'It names the snapshots, and calls `snapshotTogether`.' },
  release: { exempt: 'It only calls `deleteSnapshot`.' },
  verify: readsOnly,
  list: readsOnly,
};
