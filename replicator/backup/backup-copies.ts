/** The cloud's backups, as a source for the repair of lost data. */
import { onceSuccessful } from '#common/work/once-successful';
import { bodyTagOf, type CopySource, type VersionCopy } from '#objects';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import { readBody } from './repository/bodies.ts';
import { bucketKey, type Entry } from './repository/entries.ts';
import { IndexReader } from './repository/index-reader.ts';
import { listBackups } from './repository/manifests.ts';
import type { Access } from './schemas.ts';
import { decodeVersion } from './stored-versions.ts';

const name = 'the off-site backup';
const cachedLeavesMax = 2;

/** For one round of repairs. A later backup may have a damaged file where an earlier has none. */
export function backupCopies(parts: CloudParts, access: Access): { readonly versions: CopySource } {
  const repository = openRepository(parts, access);
  const indexes = onceSuccessful(async () =>
    (await listBackups(repository))
      .reverse()
      .flatMap(({ manifest }) =>
        manifest
          ? new IndexReader(repository, manifest.branches, { cachedMax: cachedLeavesMax })
          : [],
      ),
  );
  /** Of all backups, the newest first. A damaged index hides only its own entries. */
  async function* entries(prefix: string): AsyncGenerator<Entry, void> {
    for (const index of await indexes())
      for await (const [, entry] of index.scan(prefix, prefix, () => undefined)) yield entry;
  }
  return {
    versions: async (container, info) => {
      async function* copies(): AsyncGenerator<VersionCopy, void> {
        const tried = new Set<string>();
        for await (const { row, body } of entries(`${bucketKey(container)}${info.name}\0`)) {
          if (row === undefined || body === undefined || tried.has(`${body.file} ${body.at}`))
            continue;
          tried.add(`${body.file} ${body.at}`);
          if (bodyTagOf(decodeVersion(info.name, row).info) === bodyTagOf(info))
            yield { read: (offset, length) => readBody(repository, body, { offset, length }) };
        }
      }
      return [{ name, copies }];
    },
  };
}
