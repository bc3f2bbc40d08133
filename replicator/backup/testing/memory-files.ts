/** A backup target in memory, and a cloud's parts around an object service. */
import { Readable } from 'node:stream';
import { Failure } from '#common';
import type { CloudParts } from '../cloud-parts.ts';
import type { FileStore } from '../repository/file-store.ts';
import type { Access } from '../schemas.ts';

export const testAccess: Access = {
  target: { endpoint: 'memory', accessKey: '', secretKey: '', bucket: 'backups', prefix: '' },
  id: 'one',
  cloudId: 'cloud',
  key: '07'.repeat(32),
  keyFile: btoa('key file'),
};

export function memoryFiles(files: Map<string, Buffer>): FileStore {
  return {
    put: async (name, chunks) => void files.set(name, Buffer.concat(chunks)),
    get: async (name, range) => {
      const bytes = files.get(name);
      if (bytes === undefined) throw new Failure('missing', 'backup-missing', `No ${name}`);
      return range ? bytes.subarray(range.offset, range.offset + range.length) : bytes;
    },
    has: async (name) => files.has(name),
    delete: async (name) => void files.delete(name),
    list: async (folder) => {
      const children = new Map<string, { name: string; bytes?: number }>();
      for (const [path, { length: bytes }] of files) {
        const [name = '', rest] = path.slice(folder.length).split('/');
        if (path.startsWith(folder)) children.set(name, rest ? { name } : { name, bytes });
      }
      return [...children.values()];
    },
    async *pages({ prefix, startAfter = '' }) {
      const names = [...files.keys()].filter((one) => one.startsWith(prefix) && one > startAfter);
      const all = names.sort().map((name) => ({ name, bytes: files.get(name)?.length ?? 0 }));
      do yield all.splice(0, 1_000);
      while (all.length > 0);
    },
  };
}

/** Lists a large foreign file too, so that a run of the scrub reads only its share. */
export function withBallast(store: FileStore): void {
  const { pages } = store;
  store.pages = async function* (range) {
    yield* pages(range);
    if (range.prefix === '') yield [{ name: 'zz-ballast', bytes: 2 ** 38 }];
  };
}

const noVolume = () => Promise.reject(new Error('The cloud has no volume'));

/** Volumes have tests of their own. */
export const partsOfProject = (project: string) =>
  ({
    pinBucket: 'volumes',
    accountOf: (id) => `AUTH_${id}`,
    projectIds: async () => [project],
    owners: async () => ({ accounts: [`AUTH_${project}`], projects: [project] }),
    withControlArchive: (write) => write(Readable.from([Buffer.from('control plane')])),
    volumes: {
      findNext: async () => undefined,
      serverDisks: async () => [],
      pinTogether: noVolume,
      backUp: noVolume,
      filesOf: () => Readable.from([]),
      compare: async () => undefined,
      restore: noVolume,
      prune: async () => undefined,
      release: async () => undefined,
    },
  }) satisfies Partial<CloudParts>;
