/** What backups need from the cloud. `server/` provides it. */
import type { ObjectService } from '#objects';
import type { Imports } from '../foreign/import/imports.ts';
import type { BackupRecords } from './backup-records.ts';
import type { CloudVolumes } from './cloud-volumes.ts';
import type { OpenStore } from './repository/file-store.ts';
import { Repository } from './repository/repository.ts';
import type { Access } from './schemas.ts';

export interface CloudParts {
  readonly objects: ObjectService;
  readonly volumes: CloudVolumes;
  readonly records: BackupRecords;
  readonly openStore: OpenStore;
  /** The name of the internal bucket whose objects only pin the data of volumes. */
  readonly pinBucket: string;
  imports(): Promise<Imports>;
  projectIds(): Promise<readonly string[]>;
  accountOf(projectId: string): string;
  /** All owners of buckets or volumes, whether or not identity still knows them. */
  owners(): Promise<{ readonly accounts: readonly string[]; readonly projects: readonly string[] }>;
  /** Passes the control plane's archive to `write`. `omit` is told what the archive lacks. */
  withControlArchive<T>(
    write: (archive: AsyncIterable<Buffer>) => Promise<T>,
    omit: (what: string) => void,
  ): Promise<T>;
}

export function openRepository(
  { openStore, objects }: Pick<CloudParts, 'openStore' | 'objects'>,
  { target, key }: Access,
  signal?: AbortSignal,
  bytesPerSecond?: number,
): Repository {
  const store = openStore(target, signal, bytesPerSecond);
  return new Repository(store, key, objects.internals.context.random);
}
