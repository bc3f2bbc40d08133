/** What a cloud's backup needs from the workflow of volume backups. `server/` provides it. */
import type { VolumeStore } from './repository/file-store.ts';

export interface BackedUpVolume {
  /** As users know it. */
  readonly name: string;
  readonly sizeBytes: number;
  /** All that a restore needs besides the store. */
  readonly record: string;
}

export interface VolumeWork {
  /** It encrypts, and holds nothing but the backups of volumes. */
  readonly store: VolumeStore;
  readonly signal: AbortSignal;
}

interface VolumeRequest {
  readonly id: string;
  readonly backupId: string;
  /** The time of `pinTogether`. `onLate` is called if the volume has lost that state. */
  readonly pinned?: { readonly atMs: number; onLate(): void } | undefined;
  /** Unless it is set, a backup that shares data is read in full, and fails if it is damaged. */
  readonly isTrusted?: boolean;
  /** Called as soon as data of an earlier backup is found damaged. */
  readonly onDamage?: () => void;
}

export interface CloudVolumes {
  /** The project's first volume after this ID, including the disks of servers and images. */
  findNext(
    project: string,
    afterId: string,
  ): Promise<{ readonly id: string; readonly name: string } | undefined>;
  /** The IDs of each server's disks. */
  serverDisks(): Promise<readonly (readonly string[])[]>;
  /** Keeps their state of one instant for the backup that began at `atMs`. Can be repeated. */
  pinTogether(ids: readonly string[], atMs: number): Promise<void>;
  /** Can be repeated. Undefined if the volume has been deleted. */
  backUp(work: VolumeWork, request: VolumeRequest): Promise<BackedUpVolume | undefined>;
  /**
   * Reads all of it, or a sample and what it does not share with `ancestor`. Returns the number of
   * bytes. The next backup repairs any damage.
   */
  verify(
    work: VolumeWork,
    volume: BackedUpVolume,
    isFull: boolean,
    ancestor?: BackedUpVolume,
  ): Promise<number>;
  /** Deletes what only backups with a lower ID need. */
  prune(work: VolumeWork, firstKeptId: string): Promise<void>;
  /** Under its own ID, or as a new volume of the volume API. Can be repeated. */
  restore(
    work: VolumeWork,
    volume: BackedUpVolume,
    as?: { readonly name: string; readonly project: string },
  ): Promise<void>;
  /** Releases what the volume keeps for its next backup. */
  release(id: string): Promise<void>;
}
