/**
 * The mark that a row leaves behind when it has moved to another partition key: a tombstone under a ballot whose coordinator no process has.
 * To devices and to whoever compares them it is a tombstone like any other.
 *
 * Invariant: what stands under such a ballot carries nothing, so two who take the same one write the same.
 */
import { Failure } from '#common';
import type { Row, RowKey, Version } from '#wire';

export const movedCoordinator = 0xffffffff;

export function isMoved(row: Row | undefined): boolean {
  return row?.deleted === true && row.version.coordinator === movedCoordinator;
}

export function movedBallot({ timeUs }: Version): Version {
  return { timeUs, coordinator: movedCoordinator };
}

/** The version under which a present row is said again: a mark stays one. */
export function againVersion(present: Row | undefined, ballot: Version): Version {
  return isMoved(present) ? movedBallot(ballot) : ballot;
}

/** The row is at another partition key, and whoever asked goes by an older shard map. */
export function rowMoved({ table }: RowKey): Failure {
  const message = 'The row has moved to another shard. Retry the request';
  return new Failure('conflict', 'row-moved', message, { facts: { table } });
}
