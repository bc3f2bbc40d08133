/** The inputs and shared steps of comparing the volume tables with the storage. */

import { Failure } from '#common';
import type { VolumeKeys } from '#core/api';
import type { Difference } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import type { EngineSnapshot, EngineVolume } from '../engine.ts';
import { lockRowForOperation, resourceTypes } from '../status/operations.ts';
import type { OperationColumns } from '../tables.ts';

export interface StoredVolume extends EngineVolume {
  readonly project: string;
  readonly createdUs: number;
}

export interface StoredAttachment {
  readonly id: string;
  readonly mode: 'rw' | 'ro';
  readonly note: string;
  readonly snapshot?: string;
  readonly record?: string;
  readonly createdUs: number;
}

export interface VolumeStore {
  get(id: string): Promise<StoredVolume>;
  listSnapshots(volume: string): Promise<readonly EngineSnapshot[]>;
  listAttachments(volume: string): Promise<readonly StoredAttachment[]>;
  delete(id: string, options: { readonly cascade: boolean }): Promise<void>;
}

export interface RecoveredKeys {
  /** Recreates a missing secret from the storage's copy. False if neither has the key. */
  recover(spec: Parameters<VolumeKeys['ensure']>[0]): Promise<boolean>;
  hasCopy(id: string): Promise<boolean>;
  /** Destroys the copy of a key that the database does not have. */
  destroyLost(id: string): Promise<void>;
}

export interface ComparisonParts {
  readonly store: VolumeStore;
  readonly keys: RecoveredKeys;
  /** The IDs that unfinished operations refer to. */
  readonly inUse: ReadonlySet<string>;
}

export interface Comparison extends ComparisonParts {
  readonly core: VolumeCore;
}

export const gibOf = (bytes: number): number => Math.ceil(bytes / 2 ** 30);

type Table = 'volume' | 'volume_snapshot' | 'volume_backup';

/** A row whose data is missing gets the status `error`. An operator must delete the row. */
export function missingData(
  core: VolumeCore,
  table: Table,
  row: OperationColumns & { readonly project_id: string; readonly name: string | null },
  input: object,
): Difference {
  const resource = resourceTypes[table];
  const { id, project_id: projectId } = row;
  const markError = async () => {
    await core.db
      .updateTable(table as 'volume')
      .set({ said_status: 'error' })
      .where('id', '=', id)
      .where('operation_id', 'is', null)
      .execute();
    return 'its status is now error';
  };
  const remove = async (transaction: Tx) => {
    const workflow = `${resource}.delete`;
    const start = { workflow, input, projectId, resource: { type: resource, id } };
    const operation = await core.operations.start(start, transaction);
    await lockRowForOperation(transaction, table, id, operation.id, workflow);
    return 'its record is being deleted';
  };
  return {
    resource,
    id,
    projectId,
    kind: 'missing',
    detail: `${quotedNamePrefix(row.name)}has no data in the storage`,
    repair: row.said_status === 'error' ? undefined : markError,
    delete: () => core.change(remove),
  };
}

export const quotedNamePrefix = (name: string | null): string =>
  name ? `${JSON.stringify(name)} ` : '';

export async function requireProject(core: VolumeCore, projectId: string): Promise<void> {
  if (await core.projects.exists(projectId)) return;
  const message = `Project ${projectId} is not in the database: name another one with --project`;
  throw new Failure('missing', 'no-such-project', message);
}
