/** What the follower stores (docs/formats/replication.md). */
import { type Static, Type } from 'typebox';
import { typedRow } from '#objects/for-replicator';
import type { RowRef } from '#quorum';

const feedTable = 'object-feed';

const Checkpoint = Type.Object({
  /** The process that holds the lease; empty once it has released it. */
  holder: Type.String(),
  consumers: Type.Array(Type.String()),
  cursors: Type.Record(Type.String(), Type.String()),
  /** New after each gap in the feed. */
  epoch: Type.String(),
  throughUs: Type.Number(),
  behind: Type.Array(
    Type.Object({
      id: Type.String(),
      account: Type.String(),
      name: Type.String(),
      throughUs: Type.Number(),
      pendingObjects: Type.Number(),
      pendingBytes: Type.Number(),
      errors: Type.Array(Type.String()),
    }),
  ),
});
export type Checkpoint = Static<typeof Checkpoint>;
export const checkpointRow = typedRow('l', Checkpoint);
export const checkpointRef: RowRef = { table: feedTable, partition: 'checkpoint', sort: '' };

const Scan = Type.Object({
  epoch: Type.String(),
  /** Absent once the scan has ended. */
  after: Type.Optional(Type.String()),
  isAudit: Type.Boolean(),
  startedUs: Type.Number(),
});
export type Scan = Static<typeof Scan>;
export const scanRow = typedRow('j', Scan);
export const allJobs = { table: feedTable, partition: 'jobs' };

/** A name that waits in a backlog. Its `bytes` are the size of the current object. */
export const backlogRow = typedRow('w', Type.Object({ sinceUs: Type.Number() }));
export const backlogOf = (jobId: string) => ({ table: feedTable, partition: `backlog ${jobId}` });
