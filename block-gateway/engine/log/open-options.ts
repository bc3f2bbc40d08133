/** What the caller of an open decides. */
import type { KeyStore } from '../ciphers.ts';
import type { VolumeHead } from '../head/head.ts';

/** Called with the head inside the compare-and-set. Throws to prevent the open. */
export type OpenGuard = (head: VolumeHead) => void;

/** For the open that follows `Volume.handOver` in this process. */
interface Continuation {
  readonly slice: number;
  readonly keys: KeyStore;
}

export interface OpenOptions {
  readonly continuation?: Continuation;
  /**
   * Called when the only replica has lost flushed writes, before the evidence is deleted. Without
   * it, such an open fails.
   */
  readonly onLostWrites?: () => Promise<void>;
}
