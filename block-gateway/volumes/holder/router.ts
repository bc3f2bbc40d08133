/** Routes requests to a volume's holder: the gateway that its head row names. */

import type { VolumeHead, VolumeSpace } from '../../engine/head/head.ts';
import type { GroupBarrier } from '../../engine/points/group-barrier.ts';
import type { Pin } from '../../engine/points/pin-rows.ts';
import type { PinRequest } from '../../engine/points/pinning.ts';
import type { VolumeStats } from '../../engine/volume-stats.ts';
import type { ExportRequest, NbdAttachment, NbdRelay } from '../../nbd/exports.ts';
import type { RevertTarget } from '../revert.ts';
import type { ChangeVolume, DeleteVolume, OpenVolume } from '../service.ts';
import type { HeldVolume, NbdWriter } from './held-volume.ts';
import type { TrafficQuery, VolumeTraffic } from './traffic.ts';

/** Selects connections to close: all, an attachment's, or those without one of its nonces. */
export interface ConnectionFilter {
  readonly attachment?: string;
  readonly butNonce?: string;
}

/** What one gateway has in memory about some volumes. */
export interface GatewayActivity {
  readonly sinceS: number;
  readonly open: readonly { readonly content: string; readonly space: VolumeSpace }[];
  readonly traffic: readonly VolumeTraffic[];
}

export interface HolderCalls {
  ping(): Promise<void>;
  extend(head: VolumeHead, sizeBytes: number): Promise<VolumeHead>;
  change(head: VolumeHead, change: ChangeVolume): Promise<VolumeHead>;
  rekey(head: VolumeHead, keyId: string): Promise<VolumeHead>;
  revert(before: VolumeHead, to: RevertTarget, id: string | undefined): Promise<VolumeHead>;
  delete(head: VolumeHead, options: DeleteVolume): Promise<void>;
  stats(head: VolumeHead): Promise<VolumeStats>;
  pin(head: VolumeHead, request: PinRequest): Promise<Pin>;
  releasePin(head: VolumeHead, pin: Pin): Promise<void>;
  checkUnused(head: VolumeHead): Promise<void>;
  /** Closes the volume for another gateway. False if it is in use or has unstorable writes. */
  handOver(head: VolumeHead): Promise<boolean>;
  disconnect(volume: string, ended: ConnectionFilter): Promise<void>;
  connected(volumes: readonly string[]): Promise<readonly string[]>;
  activity(volumes: readonly string[], query: TrafficQuery | undefined): Promise<GatewayActivity>;
}

export interface WriterPolicy {
  /** A member's reads wait out a partition. */
  readonly isMember: boolean;
  /** Resolves when the connection may be served. */
  admit(writer: NbdWriter): Promise<void>;
  /** Whether the client could continue after this gateway has lost its unflushed writes. */
  outlivesGateway(writer: NbdWriter): boolean;
  /**
   * Whether the client is disconnected when a `replicated` volume fails, to resend to the next
   * holder.
   */
  mayResend(writer: NbdWriter): boolean;
  readsNeedLease(writer: NbdWriter): boolean;
  mayReadNow(writer: NbdWriter): boolean;
  read(writer: NbdWriter, read: () => Promise<void>): Promise<void>;
}

/** `head` is the newest head that the router has read. */
export type HolderCall<T> = (holder: HolderCalls, head: VolumeHead) => Promise<T>;

export interface Router {
  readonly writers: WriterPolicy;
  /** Runs at the holder, or here. An unreachable holder is replaced, unless `whenDown` is set. */
  atHolder<T>(head: VolumeHead, call: HolderCall<T>, whenDown?: HolderCall<T>): Promise<T>;
  /**
   * Calls this gateway and all others. Undefined stands for each gateway that did not answer in
   * time.
   */
  atEveryGateway<T>(
    call: (gateway: HolderCalls) => Promise<T>,
    limitMs: number,
  ): Promise<readonly (T | undefined)[]>;
  /** Opens the volume here. */
  open(head: VolumeHead): Promise<OpenVolume<HeldVolume>>;
  /** Throws if opening the volume or changing its head here would bypass its holder. */
  checkRouted(head: VolumeHead): void;
  /** Runs before a volume that has just been opened is used. */
  opened(before: VolumeHead): Promise<void>;
  /** Ensures that a deleted attachment can no longer write. */
  fence(volume: string, attachment: string): Promise<void>;
  /** Closes the connections on every reachable gateway. */
  disconnect(volume: string, ended: ConnectionFilter): Promise<void>;
  /** The volumes that have a connection (`connections.ts`) at any reachable gateway. */
  connected(volumes: readonly string[]): Promise<readonly string[]>;
  groupCut(count: number): GroupBarrier;
  /** Serves a writable export here, or relays it to the holder. */
  routeNbd(
    volume: () => Promise<string | undefined>,
    request: ExportRequest,
    attachHere: () => Promise<NbdAttachment>,
  ): Promise<NbdAttachment | NbdRelay>;
}
