/** The cloud's backups, as a source for the repair of lost data. */
import { onceSuccessful } from '#common/work/once-successful';
import { bodyTagOf, type CopyPlace, type CopySource, type VersionCopy } from '#objects';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import type { BackedUpVolume } from './cloud-volumes.ts';
import { readBody } from './repository/bodies.ts';
import { bucketKey, type Entry, volumeKey } from './repository/entries.ts';
import type { VolumeStore } from './repository/file-store.ts';
import { IndexReader } from './repository/index-reader.ts';
import { listBackups } from './repository/manifests.ts';
import type { Access } from './schemas.ts';
import { decodeVersion } from './stored-versions.ts';

export interface BackupCopies {
  readonly versions: CopySource;
  /** The newest backup of a volume. The volume has lost the pins of all earlier backups. */
  volume(project: string, id: string): CopyPlace<{ store: VolumeStore; volume: BackedUpVolume }>;
}

const name = 'the off-site backup';
const cachedLeavesMax = 2;

/**
 * The result serves one round of repairs. An earlier backup may be intact where a later backup has
 * a damaged file.
 */
export function backupCopies(parts: CloudParts, access: Access): BackupCopies {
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
  /**
   * The entries of all backups, newest backup first. A damaged index hides only its own entries.
   */
  async function* entries(prefix: string): AsyncGenerator<Entry, void> {
    for (const index of await indexes())
      for await (const [, entry] of index.scan(prefix, prefix, () => undefined)) yield entry;
  }
  return {
    volume: (project, id) => ({
      name,
      async *copies() {
        for await (const { volume } of entries(volumeKey(project, id)))
          if (volume !== undefined) return yield { store: repository.volumeStore(), volume };
      },
    }),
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
