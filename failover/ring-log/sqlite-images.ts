/**
 * Compressed images of a SQLite file. The simulator has its own images, which need no other thread.
 */

import * as fs from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { snapshotSqlite } from '../database/sqlite-file.ts';

export interface SqliteImages {
  /** Copies a consistent snapshot to a new file, and passes that file's image to `store`. */
  save(
    files: { readonly from: string; readonly to: string },
    store: (image: AsyncIterable<Buffer> | Iterable<Buffer>) => Promise<void>,
  ): Promise<void>;
  /** Writes the file, and syncs it. */
  restore(image: AsyncIterable<Buffer>, path: string): Promise<void>;
}

export const systemImages: SqliteImages = {
  save: async (files, store) => {
    await snapshotSqlite(files);
    await pipeline(fs.createReadStream(files.to), createGzip({ level: 1 }), store);
  },
  restore: (image, path) =>
    pipeline(image, createGunzip(), fs.createWriteStream(path, { mode: 0o600, flush: true })),
};
