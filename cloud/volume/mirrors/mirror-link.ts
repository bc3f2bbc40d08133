/** The mirrors' interfaces to the gateway and the region link, and the calls between regions. */
import type { GroupRow, GroupTypeRow, QosRow, TypeRow, VolumeRow } from '../tables.ts';

/** Pairs of offset and length, and their data. A negative length means zeros, without data. */
export interface ChangeBatch {
  readonly extents: readonly number[];
  readonly data: Buffer;
}

export interface MirrorEngine {
  changes(
    volume: string,
    request: {
      readonly snapshot: string;
      readonly since: string | undefined;
      readonly fromOffset: number;
    },
  ): AsyncIterable<ChangeBatch & { readonly end: number; readonly remainingBytes: number }>;
  /** Resolves when the batch is flushed. */
  applyChanges(volume: string, batch: ChangeBatch): Promise<void>;
  isChangedSince(volume: string, snapshot: string): Promise<boolean>;
  /** Equal tags mean equal content. */
  findContentTag(volume: string): Promise<string | undefined>;
  listAttachments(volume: string): Promise<readonly { readonly id: string }[]>;
  /** Closes all NBD connections. */
  reconnect(volume: string): Promise<void>;
}

export interface RegionView {
  readonly self: string;
  /** In order of joining. */
  readonly peers: readonly { readonly name: string; readonly isReachable: boolean }[];
}

export interface MirrorLink {
  readonly engine: MirrorEngine;
  /** Whether this cloud has ever joined another region. */
  isJoined(): boolean;
  view(): Promise<RegionView>;
  peer(region: string, isUrgent: boolean): MirrorPeer;
}

/** One volume of a transfer, with the attributes that the other region needs to create it. */
export interface OfferedVolume {
  readonly row: VolumeRow;
  readonly type: TypeRow;
  readonly qos: QosRow | undefined;
  readonly group: { readonly row: GroupRow; readonly type: GroupTypeRow } | undefined;
  readonly sizeBytes: number;
  readonly term: number;
  /** The volume was created in the sending region. */
  readonly isOrigin: boolean;
  /** The last pin that the sender knows to be in both regions. */
  readonly base: string | undefined;
}

/** Where the transfer of a pin must start. `since` is that pin itself if it is complete. */
export interface MirrorResumePoint {
  readonly since: string | undefined;
  readonly fromOffset: number;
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
  /** False if the receiver's copy has become the primary, and stays. */
  remove(id: string, term: number): Promise<boolean>;
  /** Begins a planned failover to the caller. Returns the volumes that have no primary here. */
  handOver(ids: readonly string[], allowsAttached: boolean): Promise<string[]>;
}

export interface MirrorLag {
  readonly region: string;
  readonly name: string;
  readonly syncedUntilUs: number;
  readonly pendingBytes: number;
  readonly error?: string;
}

export interface Failover {
  /** The region that becomes the primary. `default` is the one where each volume was created. */
  readonly backendId: string | undefined;
  readonly groupId?: string;
  /** Only the volumes that are mirrored between this region and that one. */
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
  close(): Promise<void>;
}
