/** A volume, and a place for its backups whose calls can be delayed. */
import { hash } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { seededRandom } from '#common';
import { backupCalls } from '../volumes/backups/backup-calls.ts';
import type { CreateBackup } from '../volumes/backups/backup-series.ts';
import type { BackupStore } from '../volumes/backups/backup-types.ts';
import type { CreateVolume } from '../volumes/service.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { smallSettings } from './engine-fixture.ts';
import { Gateways } from './gateways.ts';
import { MemoryBackups } from './memory-backups.ts';
import { testKeys } from './volumes-fixture.ts';

export const blockBytes = 4096;
/** The fixture writes only these blocks, which lie on both sides of a region's end. */
export const blocks = 32;
const firstOffset = 2 ** 28 - (blocks / 2) * blockBytes;

type Hook = (method: keyof BackupStore, name: string) => Promise<unknown>;

export async function emptyCloud(keys = testKeys) {
  const cluster = new Gateways(smallSettings);
  const { volumes } = await cluster.start(undefined, keys);
  onTestFinished(() => cluster.ended(volumes.close()));
  return { cluster, clock: cluster.clock, volumes, calls: backupCalls(volumes) };
}

export async function contentOf(volumes: VolumesOfGateway, id: string, snapshot?: string) {
  const { volume, release } = await volumes.openReadOnly(id, snapshot ? { snapshot } : undefined);
  const data = Buffer.alloc(blocks * blockBytes, 0xee);
  await volume.read(firstOffset, data.length, data, 0).finally(release);
  return hash('sha256', data);
}

export async function backupFixture(request: Partial<CreateVolume> = {}) {
  const cloud = await emptyCloud();
  const { volumes, calls } = cloud;
  const random = seededRandom(7);
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 29, ...request });
  const store = new MemoryBackups();
  const place = { store, id: 'place' };
  const hooked = (hook: Hook): { store: BackupStore; id: string } => ({
    ...place,
    store: {
      put: (name, chunks) => hook('put', name).then(() => store.put(name, chunks)),
      get: (name) => hook('get', name).then(() => store.get(name)),
      has: (name) => hook('has', name).then(() => store.has(name)),
      list: (name) => hook('list', name).then(() => store.list(name)),
      delete: (name) => hook('delete', name).then(() => store.delete(name)),
    },
  });
  return {
    ...cloud,
    id,
    place,
    hooked,
    objects: store.objects,
    /** Random data, unless a text or a hole is given. */
    async write(block: number, count: number, fill?: string) {
      const { volume, release } = await volumes.open(id);
      const [offset, bytes] = [firstOffset + block * blockBytes, count * blockBytes];
      const data = fill === undefined ? random.bytes(bytes) : Buffer.alloc(bytes, fill);
      await (fill === 'hole' ? volume.zero(offset, bytes) : volume.write(offset, data, 0, bytes));
      release();
    },
    content: () => contentOf(volumes, id),
    backUp: (more: Partial<CreateBackup> = {}) => calls.create(place, { volume: id, ...more }),
    remove: (...backups: string[]) => calls.delete(place, { volume: id, backups }),
    async restored(backup: string) {
      const copy = await calls.restore(place, { backup, as: { name: 'r', project: 'q' } });
      return await contentOf(volumes, copy.id).finally(() => volumes.delete(copy.id));
    },
  };
}
