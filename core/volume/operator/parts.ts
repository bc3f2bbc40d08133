/** What the commands of `pileus volume` and the adoption work with. */
import { findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { EngineVolumeEntry } from '../engine.ts';
import type { VolumeStore } from '../recovery/comparison.ts';
import type { Requester } from '../status/operations.ts';

/** The `user_id` of what an operator has created on the command line. */
export const operatorUser = 'operator';

/** Quotas count what the operator does, and refuse none of it. */
export const isOperator = ({ caller }: Requester): boolean => caller?.userId === operatorUser;

export interface OperatorParts {
  readonly store: VolumeStore;
  /** The project that owns the volumes of `pileus volume create`. */
  adminProject(): Promise<string>;
  /** Whether a server has the volume as a disk of any kind. */
  isServerDisk(id: string): Promise<boolean>;
}

export interface Operator extends OperatorParts {
  readonly core: VolumeCore;
}

export const isRecorded = async ({ db }: VolumeCore, id: string): Promise<boolean> =>
  (await findRow(db, 'volume', { id }, ['id'])) !== undefined;

export interface IndexedVolume extends EngineVolumeEntry {
  /** The volume service has a row for the volume. */
  readonly isRecorded: boolean;
}

/** The engine's volumes of a project, at two queries for each thousand. */
export async function* indexedVolumes(
  { db, engine }: VolumeCore,
  projectId: string,
): AsyncIterable<IndexedVolume> {
  let marker: string | undefined;
  do {
    const { entries, next } = await engine.list(projectId, marker === undefined ? {} : { marker });
    const ids = entries.map(({ id }) => id);
    const rows =
      ids.length === 0
        ? []
        : await db.selectFrom('volume').select('id').where('id', 'in', ids).execute();
    const recorded = new Set(rows.map(({ id }) => id));
    for (const { id, name, sizeBytes } of entries)
      yield { id, name, sizeBytes, isRecorded: recorded.has(id) };
    marker = next;
  } while (marker !== undefined);
}
