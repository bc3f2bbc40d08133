/** An in-memory disk engine that records disks, their sources and their exports. */
import { Failure } from '#common';
import type { DiskEngine } from '../neighbours.ts';

interface StoredDisk {
  readonly from: object | undefined;
  sizeBytes: number;
  durability?: 'local';
  readonly snapshots: Set<string>;
  readonly attachments: Set<string>;
}

export interface MemoryDisks extends DiskEngine {
  readonly kept: ReadonlyMap<string, StoredDisk>;
  failing: Failure | undefined;
}

export function memoryDisks(): MemoryDisks {
  const stored = new Map<string, StoredDisk>();
  const snapshotSizes = new Map<string | undefined, number>();
  const get = (id: string): StoredDisk => {
    const disk = stored.get(id);
    if (disk !== undefined) return disk;
    throw new Failure('missing', 'volume-missing', 'There is no such volume', { facts: { id } });
  };
  const engine: MemoryDisks = {
    kept: stored,
    failing: undefined,
    create: async ({ id, name, from, sizeBytes = snapshotSizes.get(from?.snapshot) ?? 0 }) => {
      if (engine.failing !== undefined) throw engine.failing;
      if (name.length > 255) throw new Failure('invalid', 'bad-volume', 'The name is too long');
      const created = stored.get(id) ?? {
        from,
        sizeBytes,
        snapshots: new Set(),
        attachments: new Set(),
      };
      stored.set(id, created);
      return { id, sizeBytes };
    },
    get: async (id) => ({ durability: get(id).durability ?? 'replicated' }),
    delete: async (id) => {
      get(id);
      stored.delete(id);
    },
    extend: async (id, sizeBytes) => {
      if (sizeBytes < get(id).sizeBytes)
        throw new Failure('invalid', 'shrink', 'A volume cannot become smaller');
      get(id).sizeBytes = sizeBytes;
    },
    reconnect: (id) => {
      get(id);
    },
    snapshot: async (volume, { id = '' }) => {
      get(volume).snapshots.add(id);
      snapshotSizes.set(id, get(volume).sizeBytes);
    },
    deleteSnapshot: async (volume, snapshot) => {
      get(volume).snapshots.delete(snapshot);
    },
    revert: async (volume) => {
      get(volume);
    },
    attach: async ({ id = '', volume }) => {
      get(volume).attachments.add(id);
      return { exportName: `${volume}/${id}`, mode: 'rw' };
    },
    offerAttachment: async (volume, id) => {
      get(volume);
      return { exportName: `${volume}/${id}/next` };
    },
    settleAttachment: async (volume) => {
      get(volume);
    },
    detach: async (volume, attachment) => {
      get(volume).attachments.delete(attachment);
    },
  };
  return engine;
}
