/** What the volume service of a gateway is created with. */
import type { Metrics, Random } from '#common';
import type { EngineOptions } from '../engine/engine.ts';
import type { VolumeThreadsOptions } from '../threads/volume-threads.ts';
import type { BlobHolds } from './stored-bytes.ts';

export interface VolumesOptions extends EngineOptions {
  readonly random: Random;
  readonly metrics: Metrics;
  /** The secret from which attachment credentials derive, shared by all gateways. */
  readonly secret?: Buffer;
  /** Needed for volumes that share the blobs of objects. */
  readonly holds?: BlobHolds;
  readonly findMember?: (gateway: string) => string | undefined;
  /** Whether a single replica has lost unknown writes of the previous process. */
  readonly hasLogGap?: () => Promise<boolean>;
  /** If set, busy volumes move to other threads. */
  readonly workers?: VolumeThreadsOptions | undefined;
}
