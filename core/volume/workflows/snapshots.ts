/** Creates and deletes snapshots in constant time. The engine uses the ID of their row. */

import Type, { type Static } from 'typebox';
import { assert } from '#common';
import { declareWorkflow, type Workflow } from '#core/operations';
import { tablesOf } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { findRow } from '../rows.ts';
import {
  beginRowOperation,
  finishRowOperation,
  lockRowForOperation,
  markCreated,
  type Requester,
} from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { SnapshotRow } from '../tables.ts';
import { ignoreMissingResource } from './missing.ts';

const input = Type.Object({
  snapshotId: Type.String(),
  volumeId: Type.String(),
  atMs: Type.Optional(Type.Number()),
  /** For the storage, where a recovery finds it. */
  name: Type.Optional(Type.String()),
  /** The snapshots of other volumes that are taken at the same moment. */
  others: Type.Optional(
    Type.Array(Type.Object({ snapshotId: Type.String(), volumeId: Type.String() })),
  ),
});
const minuteMs = 60_000;

interface NewSnapshots extends Pick<Static<typeof input>, 'atMs' | 'name'> {
  readonly rows: readonly Pick<SnapshotRow, 'id' | 'volume_id' | 'project_id'>[];
}

export function snapshotWorkflows(core: VolumeCore): readonly Workflow[] {
  return [createWorkflow(core), deleteWorkflow(core)];
}

function createWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'snapshot.create',
    input,
    steps: [
      {
        name: 'make',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: wanted, operation }) => {
          const { snapshotId, volumeId, atMs, name = '' } = wanted;
          const all = allOf(wanted);
          const when = atMs === undefined ? {} : { atMs };
          if (all.length === 1)
            await core.engine.snapshot(volumeId, { id: snapshotId, name, ...when });
          else
            await core.engine.snapshotTogether(
              new Map(all.map((one) => [one.volumeId, one.snapshotId])),
            );
          return {
            commit: async (transaction) => {
              for (const one of all)
                await markCreated(transaction, 'volume_snapshot', one.snapshotId, operation);
            },
          };
        },
        undo: async ({ input: wanted }) => {
          for (const { snapshotId, volumeId } of allOf(wanted))
            await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, snapshotId));
          return undefined;
        },
      },
    ],
    ended: async (transaction, operation, wanted) => {
      for (const { snapshotId } of allOf(wanted))
        await finishRowOperation(core, transaction, 'volume_snapshot', snapshotId, operation);
    },
  });
}

const allOf = (first: Static<typeof input>) => [first, ...(first.others ?? [])];

/** Starts the one operation that takes the snapshots of these new rows, and returns its ID. */
export async function beginSnapshots(
  core: VolumeCore,
  transaction: Tx,
  by: Requester,
  { rows: [first, ...rest], ...more }: NewSnapshots,
): Promise<string> {
  assert(first !== undefined, 'there is a snapshot to take');
  if (new Set([first, ...rest].map((row) => row.volume_id)).size <= rest.length)
    throw volumeFailure('invalid-input', {
      why: 'A volume is named twice. Name each volume once.',
    });
  if (rest.some((row) => row.project_id !== first.project_id))
    throw volumeFailure('invalid-input', {
      why: 'The volumes belong to several projects. Take the snapshots of each project separately.',
    });
  const kind = 'snapshot.create';
  const inputOf = (row: typeof first) => ({ snapshotId: row.id, volumeId: row.volume_id });
  const operationId = await beginRowOperation(core, transaction, by, {
    table: 'volume_snapshot',
    id: first.id,
    kind,
    input: { ...inputOf(first), ...more, ...(rest.length > 0 && { others: rest.map(inputOf) }) },
    projectId: first.project_id,
  });
  for (const { id } of rest)
    await lockRowForOperation(transaction, 'volume_snapshot', id, operationId, kind);
  return operationId;
}

function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'snapshot.delete',
    input,
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'remove',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { snapshotId, volumeId } }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, snapshotId));
          const row = await findRow(core.db, 'volume_snapshot', snapshotId);
          if (row !== undefined) for (const listener of core.onKeptChange) listener(row.project_id);
          return { commit: (transaction) => removeRow(core, tablesOf(transaction), snapshotId) };
        },
      },
    ],
    ended: (transaction, operation, { snapshotId }) =>
      finishRowOperation(core, transaction, 'volume_snapshot', snapshotId, operation),
  });
}

async function removeRow(core: VolumeCore, transaction: Tx, snapshotId: string): Promise<void> {
  const row = await findRow(transaction, 'volume_snapshot', snapshotId);
  if (row === undefined) return;
  await transaction.deleteFrom('volume_snapshot').where('id', '=', snapshotId).execute();
  await core.quotas.release(transaction, snapshotId);
  await recordVolumeUsage(core, transaction, 'snapshot', snapshotId);
}
