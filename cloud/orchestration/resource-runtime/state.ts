/** A resource's row with its decrypted state. */
import { createHash } from 'node:crypto';
import type { Cipher } from '../core.ts';
import type { ResourceRow, StackRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import type { ValueMap } from '../template/value-types.ts';
import type { ResourceRecord, ResourceState } from './resource-record.ts';

export const noState: ResourceState = {
  applied: null,
  wanted: {},
  data: {},
  progress: {},
  metadata: {},
};

export function openResource(cipher: Cipher, row: ResourceRow): ResourceRecord {
  return recordOf(row, parseJson<ResourceState>(cipher.open(row.id, row.state)));
}

export const recordOf = (
  row: ResourceRow,
  state: ResourceState,
  hasNewState = false,
): ResourceRecord => ({
  row,
  state,
  hasNewState,
  id: row.id,
  name: row.name,
  isCurrent: row.is_current === 1,
  revision: Number(row.revision),
  status: row.status,
  action: row.action,
  requires: JSON.parse(row.requires_json) as string[],
});

export const encryptedRow = (cipher: Cipher, { row, state }: ResourceRecord): ResourceRow => ({
  ...row,
  state: cipher.seal(row.id, JSON.stringify(state)),
});

export const withChange = (
  record: ResourceRecord,
  row: Partial<ResourceRow>,
  state?: Partial<ResourceState>,
): ResourceRecord =>
  recordOf(
    { ...record.row, ...row },
    { ...record.state, ...state },
    record.hasNewState || state !== undefined,
  );

/** The id derives from the revision that creates the row, so a repeated decision is identical. */
export function rowIdOf(stackId: string, name: string, revision: number): string {
  const hex = createHash('sha256').update(`${stackId}/${name}/${revision}`).digest('hex');
  return hex.slice(0, 32).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Whether the resource existed when its stack last committed to a revision. */
export function isCommitted(
  { id, committed, wanted }: StackRow,
  resource: ResourceRecord,
): boolean {
  for (let revision = committed + 1; revision <= wanted; revision++)
    if (rowIdOf(id, resource.name, revision) === resource.id) return false;
  return true;
}

export const undoOf = ({ committed }: StackRow, { state }: ResourceRecord): ValueMap | undefined =>
  state.undo !== undefined && state.undo.revision > committed ? state.undo.values : undefined;
