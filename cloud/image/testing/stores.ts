/** In-memory content and volume stores, which survive a simulated crash. */

import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { Failure } from '#common';
import { withoutHoles } from '#common/system/sparse';
import type { ContentStore, ImageVolumes, UserObjects } from '../content/interfaces.ts';

/** Called before each effect, so that tests can stop there. */
export type Hook = (what: 'put' | 'open' | 'delete' | 'volume', name: string) => Promise<void>;

const contentOf = (bytes: Buffer) => ({
  sizeBytes: bytes.length,
  read: async function* (offset: number, length: number) {
    yield bytes.subarray(offset, offset + length);
  },
});

export function memoryStore(files: Map<string, Buffer>, hook: Hook): ContentStore {
  return {
    put: async (name, body) => {
      const chunks: Buffer[] = [];
      for await (const chunk of body) chunks.push(Buffer.from(chunk));
      const whole = Buffer.concat(chunks);
      await hook('put', name);
      files.set(name, whole);
      return { md5: createHash('md5').update(whole).digest('hex') };
    },
    open: async (name) => {
      await hook('open', name);
      const file = files.get(name);
      if (file === undefined)
        throw new Failure('missing', 'object-missing', 'There is no such file');
      return contentOf(file);
    },
    delete: async (name) => {
      await hook('delete', name);
      files.delete(name);
    },
  };
}

export function memoryVolumes(volumes: Map<string, Buffer>, hook: Hook): ImageVolumes {
  return {
    ensure: async ({ id, bytes }) => {
      const chunks: Buffer[] = [];
      for await (const chunk of withoutHoles(bytes)) chunks.push(chunk);
      await hook('volume', id);
      volumes.set(id, Buffer.concat(chunks));
      return id;
    },
    clone: async (id, { volume }) => {
      volumes.set(id, volumes.get(volume) ?? Buffer.alloc(0));
      return id;
    },
    open: async (id) => {
      const bytes = volumes.get(id);
      if (bytes === undefined)
        throw new Failure('missing', 'no-image-volume', 'There is no such volume');
      return { ...contentOf(bytes), readSparse: () => Readable.from([bytes]) };
    },
    dataBytes: async (id) => volumes.get(id)?.length ?? 0,
    delete: async (id) => {
      volumes.delete(id);
    },
  };
}

/** One public object, `swift://box/disk`. Sharing it adds a map entry for the same buffer. */
export function memoryObjects(bytes: Buffer, files: Map<string, Buffer>): UserObjects {
  return {
    find: async (uri) =>
      uri === 'swift://box/disk'
        ? {
            account: 'a',
            container: 'box',
            object: 'disk',
            etag: 'e',
            sizeBytes: bytes.length,
          }
        : undefined,
    share: async (_source, name) => {
      files.set(name, bytes);
      return true;
    },
    open: async () => contentOf(bytes),
  };
}
