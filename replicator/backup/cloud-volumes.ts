/** What a cloud's backup needs from the workflow of volume backups. `server/` provides it. */
import type { VolumeStore } from './repository/file-store.ts';
import type { OnDamage } from './repository/index-reader.ts';

export interface BackedUpVolume {
  /** The name by which users know the volume. */
  readonly name: string;
  readonly sizeBytes: number;
  /** Everything that a restore needs besides the store. */
  readonly record: string;
}

export interface VolumeWork {
  /** This store encrypts its files, and holds only the backups of volumes. */
  readonly store: VolumeStore;
  readonly signal: AbortSignal;
}

interface VolumeRequest {
  readonly id: string;
  readonly backupId: string;
  /** The time of `pinTogether`. `onLate` is called if the volume has lost that state. */
  readonly pinned?: { readonly atMs: number; onLate(): void } | undefined;
  /** The backup shares nothing with earlier backups. */
  readonly isFull?: boolean;
  /** Unless this is set, the scrub has found all files of the last backup in place. */
  readonly mayBeDamaged?: boolean;
}

export interface CloudVolumes {
  /** The project's first volume after this ID, including the disks of servers and images. */
  findNext(
    project: string,
    afterId: string,
  ): Promise<{ readonly id: string; readonly name: string } | undefined>;
  /** The IDs of each server's disks. */
  serverDisks(): Promise<readonly (readonly string[])[]>;
  /**
   * Pins the state of these volumes at one instant, for the backup that began at `atMs`. Can be
   * repeated.
   */
  pinTogether(ids: readonly string[], atMs: number): Promise<void>;
  /** Can be repeated. Undefined if the volume has been deleted. */
  backUp(work: VolumeWork, request: VolumeRequest): Promise<BackedUpVolume | undefined>;
  /**
   * The files in the store that the volume's backup needs, without most of those that `earlier`
   * needs.
   */
  filesOf(
    work: VolumeWork,
    volume: BackedUpVolume,
    options: { readonly earlier: BackedUpVolume | undefined; readonly onDamage: OnDamage },
  ): AsyncIterable<{ readonly name: string; readonly bytes?: number }>;
  /** Compares a sample with the volume's snapshots. Returns what is wrong, if anything. */
  compare(work: VolumeWork, volume: BackedUpVolume): Promise<string | undefined>;
  /** Deletes what only backups with a lower ID need. */
  prune(work: VolumeWork, firstKeptId: string): Promise<void>;
  /**
   * Restores the volume under its own ID, or as a new volume of the volume API. Can be repeated.
   */
  restore(
    work: VolumeWork,
    volume: BackedUpVolume,
    as?: { readonly name: string; readonly project: string },
  ): Promise<void>;
  /** Releases what the volume keeps for its next backup. */
  release(id: string): Promise<void>;
}
