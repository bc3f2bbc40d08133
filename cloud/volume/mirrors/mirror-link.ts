/** What mirrors need of the gateway and of the link between regions, and the calls between two regions' volume services. */
import type { GroupRow, GroupTypeRow, QosRow, TypeRow, VolumeRow } from '../tables.ts';

/** Pairs of offset and length, where a negative length stands for zeros, and the data of the other pairs. */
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

/** One volume of a transfer, with what the other region needs to create it. */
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

/** What the receiver lacks of a pin. `since` is that pin itself if it lacks nothing. */
export interface Wanted {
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
  begin(pin: string, volume: OfferedVolume): Promise<Wanted>;
  /** Everything before `doneOffset` has been acknowledged. */
  write(batch: ChangeBatch & { id: string; pin: string; doneOffset: number }): Promise<void>;
  commit(commit: Commit): Promise<void>;
  /** False if the receiver's copy has become the primary, and stays. */
  remove(id: string, term: number): Promise<boolean>;
  /** Begins a planned failover to the caller. Returns the volumes that the receiver has no primary of. */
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
  /** What the region `from` may call. */
  peer(from: string): MirrorPeer;
  failOver(request: Failover): Promise<void>;
  /** A restored database may have a volume as usable that the gateway still has as a mirror. */
  ensureWritable(id: string): Promise<void>;
  lag(): Promise<MirrorLag[]>;
  close(): Promise<void>;
}
