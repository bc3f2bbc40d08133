/** Unpacks the archive of a control plane backup. */

import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { extract } from 'tar-stream';
import { Failure, systemFiles } from '#common';
import { syncFolder } from '#membership/folder/data-folder';

/** Unpacks into the empty folder `target`, and syncs the files and their directories. */
export async function unpackInto(target: string, packed: AsyncIterable<Buffer>): Promise<void> {
  const tar = extract();
  const folders = new Set([target]);
  tar.on('entry', (header, content, next) => {
    const path = join(target, header.name);
    if (header.type !== 'file' || relative(target, path).startsWith('..')) {
      next(
        new Failure(
          'corrupt',
          'backup-damaged',
          `The backup contains an unexpected entry: ${JSON.stringify(header.name)}. Restore another backup`,
        ),
      );
      return;
    }
    fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    for (let folder = dirname(path); !folders.has(folder); folder = dirname(folder))
      folders.add(folder);
    pipeline(content, fs.createWriteStream(path, { mode: 0o600, flush: true })).then(
      () => next(),
      next,
    );
  });
  await pipeline(packed, createGunzip(), tar);
  for (const folder of folders) syncFolder(systemFiles, folder);
}
