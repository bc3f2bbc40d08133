/** The types of container imports: foreign sources, options and status. */
import { Failure, type FailureOptions, isFailure } from '#common';
import type { ContainerName } from '../containers/container-name.ts';
import type {
  Container,
  PrefixEntry,
  Versioning,
  VersionSummary,
} from '../containers/container-service.ts';
import type { EncryptionRequest } from '../encryption/object-encryption.ts';
import type { Fields } from '../fields.ts';
import type { ObjectInfo, ObjectRef } from '../object-service.ts';
import type { ImportConfig, ImportProgress } from './import-rows.ts';
import { importField } from './import-rows.ts';

export const importingField = 'importing';
export const importWorkKind = 'import';

export const isImporting = ({ system }: Container): boolean => system[importingField] !== undefined;
/** True also after the import has ended, when versions may still have foreign IDs. */
export const hasImport = ({ system }: Container): boolean => system[importField] !== undefined;

export const sourceFailureCode = 'import-source-failed';

/** Every source error is `unreachable`, so that clients get 503 and never 404 or 403. */
export const sourceFailure = (message: string, options?: FailureOptions): Failure =>
  new Failure('unreachable', sourceFailureCode, message, { ...options, worded: true });

/** The object was overwritten or deleted at the source between its lookup and its download. */
export const isChangedAtSource = (error: unknown): boolean =>
  isFailure(error) && error.facts.hasChanged === true;

/** The whole source is away, so no key is at fault. */
export const isSourceOutage = (error: unknown): boolean =>
  isFailure(error) && error.facts.isOutage === true;

/** A version at the source. `versionId` is `null` in a listing of current objects. */
export interface SourceVersion extends Omit<VersionSummary, 'position'> {
  /** The system fields of a delete marker that a Pileus cloud stored. */
  readonly markerFields?: Fields;
  /**
   * When the version was written, if the source knows. An update of metadata moves `modifiedUs`.
   */
  readonly createdUs?: number;
  /** The order that the version had in the cloud that was backed up. */
  readonly order?: string;
  /** The version itself, if it has been fetched together with others. */
  readonly fetched?: SourceObject | undefined;
}

export type SourceEntry = SourceVersion | PrefixEntry;

export interface SourceRange {
  readonly prefix: string;
  readonly delimiter: string;
  /** Exclusive start. */
  readonly marker: string;
  /** All versions, newest first within a name. */
  readonly versions: boolean;
  /** The size of the first page. */
  readonly limit: number;
  /** Called with a key that the source did not list in the order of UTF-8 bytes. */
  readonly onMisplaced?: (key: string) => void;
}

export interface SourceObject {
  readonly info: ObjectInfo;
  readonly isEncrypted: boolean;
  /**
   * Present if the body is as a Pileus cloud stored it, and is checked by the source. These are all
   * the object's system fields, with the data key unwrapped.
   */
  readonly storedFields?: Fields;
  /** The ETag is the MD5 of the body, or of its parts' MD5s. */
  readonly hasMd5Etag: boolean;
  /** Undefined if unknown. Unless `isExact`, equal parts are assumed where they add up. */
  partSizes?(isExact: boolean): Promise<readonly number[] | undefined>;
  /** Fails with the fact `hasChanged` if the object has been replaced or deleted. */
  read(offset: number, length: number): AsyncIterable<Buffer>;
  /**
   * The whole body, checked by the source's own checksums. That check decides if the ETag differs.
   */
  readVerified?(): AsyncIterable<Buffer>;
}

export interface SourceBucket {
  readonly versioning: Versioning;
  readonly metadata: Fields;
  readonly system: Fields;
}

export interface ImportSource {
  /** Buckets that by convention hold this bucket's segments. */
  readonly companions: readonly string[];
  /** Undefined if the bucket does not exist. */
  inspect(): Promise<SourceBucket | undefined>;
  /** Sorted pages, which may exceed the range. Fails if the bucket does not exist. */
  list(range: SourceRange): AsyncIterable<readonly SourceEntry[]>;
  find(name: string, versionId?: string): Promise<SourceObject | undefined>;
  /** The source never changes and lists exactly what it has, so its listing needs no check. */
  readonly isFixed?: boolean;
  /** Finds small versions and reads their bodies, with far fewer requests than one per version. */
  fetch?(versions: readonly SourceVersion[]): Promise<ReadonlyMap<SourceVersion, SourceObject>>;
}

export interface OpenSourceRequest {
  readonly source: string;
  readonly bucket: string;
  /** Whether manifests and symlinks can refer to this container of the source. */
  readonly isImported: (container: string) => Promise<boolean>;
  /** Only the background copy has a signal. */
  readonly signal?: AbortSignal | undefined;
}

/** What an import needs from outside this module. `server/` provides it. */
export interface ImportHost {
  open(request: OpenSourceRequest): ImportSource;
  defaultEncryption(container: Container): EncryptionRequest | undefined;
  scheduleExpiry(ref: ObjectRef, deleteAtS: number): Promise<void>;
}

export type ImportOptions = Partial<Pick<ImportConfig, 'bytesPerSecond' | 'follows'>>;

export interface StartImportRequest extends ContainerName, ImportOptions {
  readonly source: string;
  readonly bucket: string;
  /** Allows an import into a container that was imported before. */
  readonly again?: boolean;
  /** The bucket has versions even if its versioning is off, and then counts as suspended. */
  readonly hasVersions?: boolean;
  /** The system fields of the container, if the import creates it. */
  readonly newFields?: Fields;
}

export type ImportStatus = ImportConfig & Omit<ImportProgress, 'holder'>;

export const importRefused = (message: string): Failure =>
  new Failure('conflict', 'import-refused', message);
