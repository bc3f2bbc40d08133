/** An open volume as the service sees it. With several workers it may run in any thread. */

import type { VolumeSpace } from '../../engine/head/head.ts';
import type { Lease } from '../../engine/head/lease.ts';
import type { Volume } from '../../engine/volume.ts';
import type { VolumeStats } from '../../engine/volume-stats.ts';
import type { MovableConnection, TransmissionTerms } from '../../nbd/exports.ts';
import type { SessionConnection, Writer } from './sessions.ts';

/** A read-write NBD connection at the holder. */
export interface NbdWriter extends Writer {
  readonly volume: HeldVolume;
}

type State = 'id' | 'epoch' | 'head' | 'sizeBytes' | 'failed' | 'ended';
type Calls =
  'flush' | 'settle' | 'change' | 'isWaitingForSpace' | 'isCleaning' | 'close' | 'discard';

export interface VolumeControl
  extends Pick<Volume, State | Calls | 'pin' | 'releasePin' | 'dropDrafts'> {
  readonly lease: Pick<Lease, 'holds' | 'confirm' | 'verify'>;
  stats(): VolumeStats | Promise<VolumeStats>;
  space(): VolumeSpace | Promise<VolumeSpace>;
}

/** Where a connection finds its volume. It is read for each request, since the volume may move. */
export interface VolumeSeat {
  readonly volume: Volume;
}

/** The decisions of the `WriterPolicy` for one connection, for a thread that cannot call it. */
export interface WriterRules {
  readonly isWriteThrough: boolean;
  readonly mayResend: boolean;
  readonly readsNeedLease: boolean;
  readonly isMember: boolean;
}

export interface VolumeClient {
  readonly writer: NbdWriter;
  readonly session: SessionConnection;
  readonly connection: MovableConnection;
  readonly terms: TransmissionTerms;
  rules(): WriterRules;
}

/** `volume` fails with `closed` while the volume is not in this thread. */
export interface Movable extends VolumeControl, VolumeSeat {
  /** Waits for a move to end, and learns what the connections have done in a worker. */
  refresh(): Promise<void>;
  /**
   * Moves the volume back to this thread. The volume stays while it has a client that `serve` was
   * not told of.
   */
  recall(): Promise<Volume>;
  serve(client: VolumeClient): void;
}

export type HeldVolume = Volume | Movable;

export const isMovable = (volume: HeldVolume): volume is Movable => 'recall' in volume;
