/** The calls that asynchronous buckets make between regions, and the link that carries them. */
import type {
  ContainerName,
  ContainerService,
  DeleteOptions,
  DeleteOutcome,
  Fields,
  ObjectContext,
  Replication,
  WriteConditions,
} from '#objects';
import type { VersionSlot } from '#objects/for-replicator';
import type { LocalRegion, Region, RemovedRegion } from '../region-interfaces.ts';

export interface RegionLink {
  self(): LocalRegion;
  peers(): readonly Region[];
  removed(): readonly RemovedRegion[];
  isReachable(region: string): boolean;
  /** This region was rolled back, and its comparisons with the peers have not all succeeded. */
  isStale(): boolean;
  /** Urgent calls are small, and a client waits for them. */
  call(region: string, urgent: boolean): BucketCalls;
}

export interface RegionOptions {
  readonly link: RegionLink;
  /** Called with each account that received objects. */
  readonly stored?: (account: string) => void;
  /** All accounts, for the search in `copies/former-copies.ts`. */
  readonly accountNames?: () => Promise<readonly string[]>;
  /** Reads and repairs this region's copy, and names what is still lost or unavailable. */
  readonly findUnreadable?: (
    bucket: ContainerName,
    signal: AbortSignal,
  ) => Promise<string | undefined>;
  readonly pollMs?: number;
  /** Larger objects travel in pieces of this size. */
  readonly pieceBytes?: number;
}

export interface BucketSite extends Required<RegionOptions> {
  readonly context: ObjectContext;
  /** Acts on this region alone. */
  readonly containers: ContainerService;
  readonly replication: Replication;
}

/** A bucket with the caller's revision of its settings, which the callee fetches first. */
export interface BucketRef extends ContainerName {
  readonly uid: string;
  readonly term: number;
  readonly revision: number;
}

export interface BucketSettings {
  readonly policy: string;
  readonly metadata: Fields;
  readonly system: Fields;
}

export interface OfferContent {
  /** An object row without blobs, with its key in plaintext. */
  readonly meta: Buffer;
  /** The bytes as they are stored, encrypted or not. */
  readonly body?: Buffer;
  /** Instead of `body`: the ID under which the pieces were staged. */
  readonly transfer?: string;
}

/**
 * A version, delete marker or deletion. An offer without content asks whether the peer needs the
 * content.
 */
export interface Offer extends VersionSlot, Partial<OfferContent> {
  readonly stamp: string;
  readonly isDeleted?: true;
}

/**
 * - `held`: the peer has this version or a newer one.
 * - `fields`, `body`: the peer needs this content.
 * - `later`: the peer expects the bytes from another region.
 * - `deleted`: the peer has this newer deletion.
 */
export type OfferVerdict =
  'held' | 'fields' | 'body' | 'later' | { readonly deleted: string } | { readonly error: string };

/** `forced`: never answer `later`. `confirm`: the sender is about to purge these deletions. */
export type MergeMode = 'background' | 'forced' | 'confirm';

export interface Piece {
  readonly transfer: string;
  readonly index: number;
  readonly storageClass: string | undefined;
  /** The receiver may compress the body. The bytes are the original ones either way. */
  readonly compresses?: true;
  readonly bytes: Buffer;
}

export interface VersionRange extends VersionSlot {
  /** The version's `bodyTagOf`. */
  readonly tag: string;
  readonly offset: number;
  readonly length: number;
}

export interface CheckedCopy {
  /** Absent if all the copy's data has been read. */
  readonly unreadable?: string | undefined;
}

export interface GroupedRange {
  readonly from: string;
  /** Exclusive. */
  readonly until: string;
  /** For each group of names, its character and its digest. */
  readonly groups: string;
}

export interface RangeAnswer {
  /** The characters of the groups that differ. */
  readonly differing: string;
  /** The digests of the callee's names in those groups. */
  readonly digests: string;
  /** Where the callee stopped, if it has too many rows in the range. */
  readonly next: string | undefined;
}

export interface EndedCopy {
  readonly tag: string;
  readonly ageUs: number;
  /** The bucket's policy when the copy left. */
  readonly policy?: string | undefined;
}

/** What a region knows of a bucket. */
export interface CopyReport {
  /** The settings are reported even by a home that has not recovered from a rollback. */
  readonly settings: BucketSettings | undefined;
  readonly ended: readonly EndedCopy[];
  readonly floorUs: number;
  /**
   * The caller has everything that the callee acknowledged before this time, by the callee's clock;
   * or 0.
   */
  readonly sentUntilUs: number;
  /** The time since `sentUntilUs`. */
  readonly lagUs: number;
}

export interface ProposedWrite extends OfferContent {
  readonly name: string;
  readonly id: string;
  readonly conditions: WriteConditions;
}

export interface AcceptedWrite {
  readonly versionId: string | undefined;
  readonly replaced: boolean;
  /**
   * The version without its bytes, which the proposer has. Undefined if the version has been
   * replaced already.
   */
  readonly offer: Offer | undefined;
}

export interface RegionPolicy {
  readonly name: string;
  readonly regions: readonly string[];
  /** The entries of `regions` that were removed, even if a joined region has such a name now. */
  readonly missing?: readonly string[];
}

export interface AppliedPolicy {
  /** The containers of the bucket's segments, each with the reason if it did not get the policy. */
  readonly segments: readonly { readonly container: string; readonly error: string | null }[];
  /** The bucket is too large to read all its manifests at once. */
  readonly isPartial: boolean;
}

export interface BucketCalls {
  merge(
    bucket: BucketRef,
    offers: readonly Offer[],
    mode: MergeMode,
  ): Promise<readonly OfferVerdict[]>;
  /** The indexes of the pieces that have arrived. */
  staged(bucket: BucketRef, transfer: string): Promise<readonly number[]>;
  stage(bucket: BucketRef, piece: Piece): Promise<void>;
  holds(bucket: BucketRef, offer: Offer): Promise<boolean>;
  /** Whether the callee once had the version, and has purged the record of its deletion. */
  hasPurged(bucket: BucketRef, offer: Offer): Promise<boolean>;
  compareNames(bucket: BucketRef, range: GroupedRange): Promise<RangeAnswer>;
  /** Stored bytes, for the caller's repair. Undefined if the callee does not have them. */
  readVersion(bucket: BucketRef, range: VersionRange): Promise<Buffer | undefined>;
  /** Starts `findUnreadable` unless the job is running. Undefined until the job has ended. */
  checkCopy(bucket: BucketRef, job: string): Promise<CheckedCopy | undefined>;
  /** Unlike the other calls about a bucket, this call fetches no settings and needs no copy. */
  report(bucket: BucketRef): Promise<CopyReport>;
  /** Sends one name to the caller. */
  flush(bucket: BucketRef, name: string): Promise<void>;
  /** Fails while the callee may have lost bucket `uid`, or its settings, by a rollback. */
  settings(container: ContainerName, uid?: string): Promise<BucketSettings | undefined>;
  isNameFree(container: ContainerName, isGlobal: boolean): Promise<boolean>;
  isEmpty(bucket: BucketRef): Promise<boolean>;
  /** Makes the callee fetch the settings from the bucket's home. */
  refresh(container: ContainerName): Promise<void>;
  /** A policy without regions is removed. */
  setPolicy(policy: RegionPolicy): Promise<void>;
  policies(): Promise<readonly RegionPolicy[]>;

  // Only the home serves the following calls.
  propose(bucket: BucketRef, proposed: ProposedWrite): Promise<AcceptedWrite>;
  deleteObject(bucket: BucketRef, name: string, options: DeleteOptions): Promise<DeleteOutcome>;
  /** False if the version no longer has the stamp. */
  setLock(bucket: BucketRef, version: Offer, lock: Fields): Promise<boolean>;
  /** False if the settings are no longer of the caller's revision. */
  changeSettings(bucket: BucketRef, settings: BucketSettings): Promise<boolean>;
  setRegions(bucket: BucketRef, policy: RegionPolicy): Promise<AppliedPolicy>;
  deleteBucket(bucket: BucketRef): Promise<void>;
  /** Reports that the caller has sent all its data under this term. */
  drained(bucket: BucketRef, isLeaving: boolean): Promise<void>;
}
