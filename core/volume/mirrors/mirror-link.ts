/** The mirrors' interfaces to the gateway and the region link, and the calls between regions. */
import type { GroupRow, GroupTypeRow, MirrorRow, QosRow, TypeRow, VolumeRow } from '../tables.ts';
import type { MirrorRecords } from './mirror-record.ts';

/** Pairs of offset and length, and their data. A negative length means zeros, without data. */
export interface ChangeBatch {
  readonly extents: readonly number[];
  readonly data: Buffer;
}

export interface ReadBatch extends ChangeBatch {
  readonly end: number;
  readonly remainingBytes: number;
}

/** One window of a snapshot, up to `end`. Chunks are given by their offsets. */
export interface ChunkDigests {
  readonly end: number;
  /** The chunks that are not all zeros, and their digests. */
  readonly chunks: readonly number[];
  readonly digests: Buffer;
  /** The chunks that cannot be read. */
  readonly damaged: readonly number[];
}

export interface MirrorEngine {
  changes(
    volume: string,
    request: {
      readonly snapshot: string;
      readonly since: string | undefined;
      readonly fromOffset: number;
    },
  ): AsyncIterable<ReadBatch>;
  digests(
    volume: string,
    request: { readonly snapshot: string; readonly offset: number; readonly end: number },
  ): Promise<ChunkDigests>;
  chunks(volume: string, snapshot: string, offsets: readonly number[]): AsyncIterable<ReadBatch>;
  /** Resolves when the batch is flushed. */
  applyChanges(volume: string, batch: ChangeBatch): Promise<void>;
  isChangedSince(volume: string, snapshot: string): Promise<boolean>;
  /** Equal tags mean equal content. */
  findContentTag(volume: string): Promise<string | undefined>;
  listAttachments(volume: string): Promise<readonly { readonly id: string }[]>;
  /** Closes all NBD connections. */
  reconnect(volume: string): Promise<void>;
}

export interface PeerRegion {
  readonly name: string;
  /** New each time a region joins, whereas its name can be used again. */
  readonly id: string;
  readonly isReachable: boolean;
}

export interface RegionView {
  readonly self: string;
  /** In order of joining. */
  readonly peers: readonly PeerRegion[];
}

export interface MirrorLink {
  readonly engine: MirrorEngine;
  readonly records: MirrorRecords;
  /** Whether this cloud has ever joined another region. */
  isJoined(): boolean;
  /** Unless `isFresh`, the view may be a second old. */
  view(isFresh?: boolean): Promise<RegionView>;
  peer(region: string, isUrgent: boolean): MirrorPeer;
}

/** The states that a volume descends from (`lineage.ts`). */
export interface Lineage {
  /** The pins in the volume's engine. */
  readonly pins: readonly string[];
  /** The newest pin that both regions had. That pin is gone if the content was replaced. */
  readonly confirmed: string | null;
  /**
   * The order of the newest pin whose writes this volume has overwritten in the other region, or 0.
   */
  readonly forkOrder: number;
}

/** The attributes that another region needs to create a volume. */
export interface VolumeDescription {
  readonly row: Omit<VolumeRow, 'needs_adoption' | 'kept_gib' | 'share_name' | 'share_json'>;
  readonly type: TypeRow;
  readonly qos: QosRow | undefined;
  readonly group: { readonly row: GroupRow; readonly type: GroupTypeRow } | undefined;
}

/** One volume of a transfer. */
export interface OfferedVolume extends VolumeDescription {
  readonly sizeBytes: number;
  readonly term: number;
  /** The volume was created in the sending region. */
  readonly isOrigin: boolean;
  /** The last pin that the sender knows to be in both regions. */
  readonly base: string | undefined;
  readonly lineage: Lineage;
  /** The sender knows that the receiver is ahead, and cannot step down. */
  readonly overwrites?: boolean;
}

/** Where the transfer of a pin must start. `since` is that pin itself if it is complete. */
export interface MirrorResumePoint {
  readonly since: string | undefined;
  readonly fromOffset: number;
  /** No pin is common. The receiver's content is this pin, and only what differs must be sent. */
  readonly compareWith?: string | undefined;
  /** The snapshot in which the receiver keeps the writes that the sender has lost. */
  readonly lostWrites?: string | undefined;
  /** The receiver has newer writes than the sender, and has not begun the transfer. */
  readonly isAhead?: boolean;
}

export interface WindowDigest {
  readonly id: string;
  readonly pin: string;
  readonly offset: number;
  readonly end: number;
  readonly digest: string;
}

/** What a region has of a volume. */
export interface MirrorEnd {
  /**
   * The volume's role towards the caller, or else:
   * - `unmirrored`: the region has the volume, whose replication to the caller has ended.
   * - `forgotten`: the region has the volume, and no trace of a mirror.
   * - `deleted`: the user has deleted the volume.
   * - `unknown`: the region has no trace of the volume.
   */
  readonly role:
    | Exclude<MirrorRow['role'], 'ended'>
    | 'unmirrored'
    | 'forgotten'
    | 'deleted'
    | 'unknown';
  readonly term: number;
  readonly lineage: Lineage;
  /** Why the region's primary cannot send. */
  readonly fault?: string | undefined;
}

export interface Commit {
  readonly ids: readonly string[];
  readonly pin: string;
  readonly atUs: number;
  /** The sender has stopped writing: the receiver becomes the primary. */
  readonly isFinal: boolean;
}

export interface MirrorPeer {
  begin(pin: string, volume: OfferedVolume): Promise<MirrorResumePoint>;
  /** Everything before `doneOffset` has been acknowledged. */
  write(batch: ChangeBatch & { id: string; pin: string; doneOffset: number }): Promise<void>;
  commit(commit: Commit): Promise<void>;
  /** Undefined if the receiver's window has the same digest. */
  compare(window: WindowDigest): Promise<ChunkDigests | undefined>;
  describe(ids: readonly string[]): Promise<readonly MirrorEnd[]>;
  /**
   * `lineage` is absent if the user has deleted the volume. False if the receiver's copy has become
   * the primary, and stays.
   */
  remove(id: string, term: number, lineage?: Lineage): Promise<boolean>;
  /** Begins a planned failover to the caller. Returns the volumes that have no primary here. */
  handOver(ids: readonly string[], allowsAttached: boolean): Promise<string[]>;
}

export interface MirrorLag {
  readonly region: string;
  readonly name: string;
  readonly syncedUntilUs: number;
  readonly pendingBytes: number;
  readonly error?: string;
  /** Why `syncedUntilUs` cannot be trusted. */
  readonly unknown?: string;
  readonly verifiedAtUs?: number;
}

export interface MirrorComparison {
  readonly region: string;
  /** A volume's ID or name. The default is all. */
  readonly name?: string | undefined;
  /** After a rollback, roles and pins tell what a region lacks, so no content is read. */
  readonly isRefill?: boolean | undefined;
}

export interface ComparedVolume {
  readonly name: string;
  /** The number of chunks that were repaired. */
  readonly differences: number;
  readonly error?: string;
}

/** A volume that has lost its mirror or its primary with a region. */
export interface SingleVolume {
  readonly name: string;
  /** The volume's type. */
  readonly policy: string;
  readonly missing: readonly string[];
  readonly isRestoring: boolean;
  readonly error?: string;
}

export interface SingleVolumePage {
  readonly total: number;
  readonly resources: readonly SingleVolume[];
}

/** The joined region `by` takes the place of the removed region `lost`. */
export interface Replacement {
  readonly lost: string;
  readonly by: string;
}

/** For the recovery after a database restore. */
export interface MirrorDifference {
  readonly detail: string;
  readonly repair?: () => Promise<string>;
}

export interface Failover {
  /** The region that becomes the primary. `default` is the one where each volume was created. */
  readonly backendId: string | undefined;
  readonly groupId?: string;
  /** Only the volumes that are mirrored between this region and the named region. */
  readonly peer?: string | undefined;
  readonly allowsAttached: boolean;
}

export interface VolumeMirrors {
  /** The calls that the region `from` may make. */
  peer(from: string): MirrorPeer;
  failOver(request: Failover): Promise<void>;
  /** After a database restore, a usable volume may still be a read-only mirror in the gateway. */
  ensureWritable(id: string): Promise<void>;
  lag(): Promise<MirrorLag[]>;
  /** Resolves when each mirror with the region has been verified and repaired, or has failed. */
  compare(request: MirrorComparison): Promise<ComparedVolume[]>;
  /** Sorted by ID. */
  listUnderReplicated(after: string, limit: number): Promise<SingleVolumePage>;
  /** Starts new mirrors for the volumes of `listUnderReplicated`. */
  protect(replacements: readonly Replacement[]): Promise<void>;
  findDifference(id: string): Promise<MirrorDifference | undefined>;
  /** For `pileus status`. */
  problems(): Promise<string[]>;
  close(): Promise<void>;
}
