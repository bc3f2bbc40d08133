/** A volume as backups and mirrors read it, and the changes between two of its states. */
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import type { OpenPoint } from '../service.ts';
import { type ChangedRange, changedRanges } from './changed-ranges.ts';
import { unlessFailing } from './failures.ts';

export interface BackupSource {
  readonly context: EngineContext;
  readonly head: VolumeHead;
  /** Without a snapshot, opens the current state. */
  readonly open: (snapshot: string | undefined) => Promise<OpenPoint>;
}

/** Whether the volume was written after the snapshot. Cleaning does not count. */
export async function isChangedSince(source: BackupSource, snapshot: string): Promise<boolean> {
  const before = await source.open(snapshot);
  try {
    const now = await source.open(undefined);
    try {
      if (now.pin.sizeBytes !== before.pin.sizeBytes) return true;
      for await (const _range of changesOf(source, now, before)) return true;
      return false;
    } finally {
      await now.release();
    }
  } finally {
    await before.release();
  }
}

export function changesOf(
  { context: { blobs }, head }: BackupSource,
  now: OpenPoint,
  before: OpenPoint | undefined,
  signal?: AbortSignal,
): AsyncIterable<ChangedRange> {
  const points = { now: now.volume, before: before?.volume };
  const { lineage } = now.pin;
  const isOneLineage = lineage !== undefined && lineage === before?.pin.lineage;
  return changedRanges({ blobs, volumeId: head.id, ...points, isOneLineage, signal });
}

/** Undefined if the snapshot has been deleted. */
export const findPoint = (source: BackupSource, snapshot: string): Promise<OpenPoint | undefined> =>
  unlessFailing(source.open(snapshot), 'snapshot-missing');
