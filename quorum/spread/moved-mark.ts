/**
 * The marker of a row that has moved to another partition key: a tombstone with a reserved
 * coordinator ID. Devices and repair treat it as an ordinary tombstone. It has no content, so two
 * writers with the same ballot write the same row.
 */
import { Failure } from '#common';
import { compareVersions, type Row, type RowKey, type Version } from '#wire';

export const movedCoordinator = 0xffffffff;

export function isMoved(row: Row | undefined): boolean {
  return row?.deleted === true && row.version.coordinator === movedCoordinator;
}

/** Whether the old shard has a newer value than the copy in the new shard. */
export function isOutdatedCopy(copy: Row | undefined, old: Row | undefined): boolean {
  if (copy === undefined || old === undefined || isMoved(old)) return false;
  return compareVersions(copy.version, old.version) < 0;
}

export function movedBallot(version: Version): Version {
  return { ...version, coordinator: movedCoordinator };
}

/** The version under which a row is rewritten. A marker must remain a marker. */
export function rewriteVersion(present: Row | undefined, ballot: Version): Version {
  return isMoved(present) ? movedBallot(ballot) : ballot;
}

export function rowMoved({ table }: RowKey): Failure {
  const message = 'The row has moved to another shard. Retry the request';
  return new Failure('conflict', 'row-moved', message, { facts: { table } });
}
