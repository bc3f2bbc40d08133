/**
 * Replaces the secrets that a removed member has kept (DESIGN.md).
 *
 *  1. The commit that removes the member, or starts its drain, marks the member in the cluster
 *     record.
 *  2. Once the member has left, the mark gets the number of the next rotation of the CA. The member
 *     may know the new key of a rotation that is running.
 *  3. After that rotation, when the member cannot fetch new secrets any more, the administrator's
 *     credentials and the metrics token are replaced, and the mark is deleted.
 *
 * Each step follows from the record and the rotation's file, so any controller can continue.
 */
import type { DataFolder } from '../folder/data-folder.ts';
import { completedRotations, findRotation } from './rotation-file.ts';

export interface RemovalMark {
  /** In the record's `values`. */
  readonly key: string;
  /** The rotation that locks the member out, or 0 if that is not decided yet. */
  readonly rotation: number;
}

export interface RemovalMarks {
  list(): readonly RemovalMark[];
  /** Undefined deletes the mark. */
  set(key: string, rotation: number | undefined): Promise<void>;
}

export interface RemovalRotationParts {
  readonly folder: DataFolder;
  readonly marks: RemovalMarks;
  startRotation(): Promise<void>;
  replaceCredentials(): Promise<void>;
}

/** Runs on the controller, and does nothing without marks. */
export async function advanceRemovals(parts: RemovalRotationParts): Promise<void> {
  const { folder, marks } = parts;
  const started = findRotation(folder)?.generation ?? 0;
  const all = marks.list().map(({ key, rotation }) => ({ key, rotation }));
  for (const mark of all.filter(({ rotation }) => rotation === 0)) {
    mark.rotation = started + 1;
    await marks.set(mark.key, mark.rotation);
  }
  if (all.length === 0 || completedRotations(folder) < started) return;
  if (all.some(({ rotation }) => rotation > started)) return parts.startRotation();
  await parts.replaceCredentials();
  for (const { key } of all) await marks.set(key, undefined);
}
