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
  const the = (id: string): StoredDisk => {
    const disk = stored.get(id);
    if (disk !== undefined) return disk;
    throw new Failure('missing', 'volume-missing', 'There is no such volume', { facts: { id } });
  };
  const engine: MemoryDisks = {
    kept: stored,
    failing: undefined,
    create: async ({ id, sizeBytes, from }) => {
      if (engine.failing !== undefined) throw engine.failing;
      const created = stored.get(id) ?? {
        from,
        sizeBytes,
        snapshots: new Set(),
        attachments: new Set(),
      };
      stored.set(id, created);
      return { id, sizeBytes };
    },
    get: async (id) => ({ durability: the(id).durability ?? 'replicated' }),
    delete: async (id) => {
      the(id);
      stored.delete(id);
    },
    extend: async (id, sizeBytes) => {
      if (sizeBytes < the(id).sizeBytes)
        throw new Failure('invalid', 'shrink', 'A volume cannot become smaller');
      the(id).sizeBytes = sizeBytes;
    },
    reconnect: (id) => {
      the(id);
    },
    snapshot: async (volume, { id = '' }) => {
      the(volume).snapshots.add(id);
    },
    deleteSnapshot: async (volume, snapshot) => {
      the(volume).snapshots.delete(snapshot);
    },
    revert: async (volume) => {
      the(volume);
    },
    attach: async ({ id = '', volume }) => {
      the(volume).attachments.add(id);
      return { exportName: `${volume}/${id}`, mode: 'rw' };
    },
    offerAttachment: async (volume, id) => {
      the(volume);
      return { exportName: `${volume}/${id}/next` };
    },
    settleAttachment: async (volume) => {
      the(volume);
    },
    detach: async (volume, attachment) => {
      the(volume).attachments.delete(attachment);
    },
  };
  return engine;
}
