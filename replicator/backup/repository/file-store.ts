/** The files below one prefix of a backup target. */
import { type Static, Type } from 'typebox';

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** A folder has no size. */
export interface ListedFile {
  readonly name: string;
  readonly bytes?: number;
}

export interface FileRange {
  readonly prefix: string;
  readonly startAfter?: string;
}

export interface FileStore {
  /** Resolves when the file is durable. */
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  /** Fails with `missing` if there is no such file. */
  get(name: string, range?: ByteRange): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  delete(name: string): Promise<void>;
  /** The direct children of `folder`, which is empty or ends in a slash. */
  list(folder: string): Promise<readonly ListedFile[]>;
  /** The files of all levels, by their whole names. Each page costs one request. */
  pages(range: FileRange): AsyncIterable<readonly ListedFile[]>;
}

export type VolumeStore = Omit<FileStore, 'pages'>;

/** Every repository has these two files. */
export const keyNames = ['key', 'key.copy'] as const;

const optionalText = Type.Optional(Type.String());

export const BackupTarget = Type.Object({
  endpoint: Type.String(),
  accessKey: Type.String(),
  secretKey: Type.String(),
  sessionToken: optionalText,
  region: optionalText,
  caFile: optionalText,
  addressingStyle: Type.Optional(Type.Enum(['path', 'virtual'])),
  bucket: Type.String(),
  /** The prefix has no slash at either end, and may be empty. */
  prefix: Type.String(),
  /** The versions that were current at this time are read, and nothing can be written. */
  asOfMs: Type.Optional(Type.Number()),
});
export type BackupTarget = Static<typeof BackupTarget>;

export type OpenStore = (
  target: BackupTarget,
  signal?: AbortSignal,
  bytesPerSecond?: number,
) => FileStore;

export const placeOf = ({ bucket, prefix }: BackupTarget): string =>
  `s3://${bucket}${prefix && '/'}${prefix}`;

export function below(store: FileStore, prefix: string): FileStore {
  return {
    put: (name, chunks) => store.put(prefix + name, chunks),
    get: (name, range) => store.get(prefix + name, range),
    has: (name) => store.has(prefix + name),
    delete: (name) => store.delete(prefix + name),
    list: (folder) => store.list(prefix + folder),
    async *pages({ prefix: start, startAfter }) {
      const after = startAfter ? { startAfter: prefix + startAfter } : {};
      for await (const page of store.pages({ prefix: prefix + start, ...after }))
        yield page.map((one) => ({ ...one, name: one.name.slice(prefix.length) }));
    },
  };
}
