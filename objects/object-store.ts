/** The object service as a whole: its operations on objects, and its other parts. */
import type { AccountService } from './accounts/account-service.ts';
import type { Census } from './accounts/census.ts';
import type { PartitionKey } from './backup/settings-rows.ts';
import type { CompressionSaving } from './compression/count-saving.ts';
import type { Container, ContainerService } from './containers/container-service.ts';
import type { ObjectContext } from './context.ts';
import type { KeyStore } from './encryption/key-store.ts';
import type { ObjectEncryption } from './encryption/object-encryption.ts';
import type { CacheInvalidations } from './epochs/cache-invalidations.ts';
import type { ImportHost } from './import/import-service.ts';
import type { ObjectInfo, ObjectOperations } from './object-service.ts';
import type { QuotaService } from './quotas/quota-service.ts';
import type { Conversions } from './recoding/conversions.ts';
import type { Records } from './records.ts';
import type { RegionHooks } from './regions/region-hooks.ts';
import type { Replication } from './replication/replication-service.ts';
import type { VersionCopies } from './replication/version-copies.ts';
import type { Restores } from './restore/restores.ts';
import type { CodingPolicy } from './settings.ts';
import type { ContainerShards } from './shards/container-shards.ts';
import type { StageBody, StagedBody } from './stage-body.ts';
import type { ObjectTasks } from './tasks/object-tasks.ts';
import type { UploadService } from './uploads/upload-service.ts';
import type { WorkIndex } from './work-index.ts';

export interface Destination {
  /** The bucket's name at the destination, which is the same at every address of a store. */
  readonly bucket: string;
  /** Undefined if the destination refuses to tell. */
  hasVersion(): Promise<boolean | undefined>;
}

/**
 * - `present`: the destination has the version.
 * - `absent`: the version is to be sent.
 * - `withdrawn`: the source no longer has the version, and the destination may be the source.
 * - `unknown`: the destination may be the source, and does not say what it has.
 */
export type AtDestination = 'present' | 'absent' | 'withdrawn' | 'unknown';

/** The arguments of the functions in `for-replicator.ts`. */
export interface ObjectInternals {
  readonly context: ObjectContext;
  /** Acts on this region's copy of a container, without involving its home region. */
  readonly localContainers: ContainerService;
  /** Loads the clients of import sources, once. */
  importHost(): Promise<ImportHost>;
}

/** The object store. The S3 and Swift APIs parse a request, call this, and render the result. */
export interface ObjectService {
  readonly accounts: AccountService;
  readonly containers: ContainerService;
  readonly objects: ObjectOperations;
  readonly uploads: UploadService;
  /** The operations above check no quota. The operations of `withQuotas` do. */
  readonly quotas: QuotaService;
  /** Provides the keys for encrypted writes. */
  readonly encryption: ObjectEncryption;
  readonly keys: KeyStore;
  readonly workIndex: WorkIndex;
  /** While true, the objects that a restore of the cloud has brought back do not expire. */
  holdsExpiry(): boolean;
  /** The erasure-coded storage policies. */
  readonly codingPolicies: readonly CodingPolicy[];
  readonly records: Records;
  readonly shards: ContainerShards;
  readonly replication: Replication;
  readonly versions: VersionCopies;
  readonly regions: RegionHooks;
  readonly conversions: Conversions;
  readonly restores: Restores;
  readonly tasks: ObjectTasks;
  /** The rows of `backup/settings-rows.ts`, as lines. */
  readonly backup: {
    exportSettings(partitions: AsyncIterable<PartitionKey>): AsyncIterable<string>;
    importSettings(lines: AsyncGenerator<string, void>): Promise<number>;
  };
  /** The body needs quota while it arrives, and is deleted when `use` ends. */
  withStagedBody<T>(request: StageBody, use: (body: StagedBody) => Promise<T>): Promise<T>;
  /** Whether a version that may have been imported is to be sent (`import/send-back.ts`). */
  findAtDestination(
    version: { readonly container: Container; readonly info: ObjectInfo },
    destination: Destination,
  ): Promise<AtDestination>;
  /** Counts only what is stored here. The source of an import is not asked. */
  countSaving(container: Container): Promise<CompressionSaving>;
  createCensus(accountNames: () => Promise<readonly string[]>): Census;
  /** Only for `replicator/`, and the imports that it drives. */
  readonly internals: ObjectInternals;
  readonly invalidations: Pick<CacheInvalidations, 'sendWith' | 'receive' | 'follow' | 'announce'>;
  /** Ends `soleCoordinator` for good. Another API node may start when this has resolved. */
  endSoleCoordination(): Promise<void>;
  /**
   * Called in a worker without requests. True if closing the worker now would leave no work undone.
   */
  prepareToEnd(): Promise<boolean>;
  /** Waits a limited time for background deletions. */
  close(): Promise<void>;
}
