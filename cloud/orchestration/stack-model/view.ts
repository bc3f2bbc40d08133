/** Loads a stack's row, the definition of its newest revision, and its resources. */

import { findRow, sortedRows } from '#core/state';
import type { Content, Db, StackCore, Tx } from '../core.ts';
import { loadTemplateTypes, readStoredDefinition } from '../jobs/read-stack.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { openResource } from '../resource-runtime/state.ts';
import type { StackRow } from '../tables.ts';
import type { StackDefinition } from '../template/definition.ts';
import { contentOf, inheritedHashOf } from './content.ts';

export interface StackView {
  readonly core: StackCore;
  readonly stack: StackRow;
  readonly content: Content;
  readonly definition: StackDefinition;
  readonly surroundings: string;
  readonly records: readonly ResourceRecord[];
}

export const findStack = (
  { db }: { readonly db: Db | Tx },
  id: string,
): Promise<StackRow | undefined> => findRow(db, 'stack', { id }).then(normalizedStackRow);

/** PostgreSQL returns large integers as strings. */
export const normalizedStackRow = <T extends StackRow | undefined>(row: T): T =>
  row && {
    ...row,
    wanted: Number(row.wanted),
    settled: Number(row.settled),
    committed: Number(row.committed),
    has_leftovers: Number(row.has_leftovers),
    depth: Number(row.depth),
  };

export type StackRevision = Pick<StackView, 'stack' | 'content' | 'definition' | 'surroundings'>;

export async function stackRevisionOf(core: StackCore, stack: StackRow): Promise<StackRevision> {
  const key = `${stack.id}/${stack.wanted}`;
  let known = core.defined.get(key);
  if (known === undefined) {
    const content = await contentOf(core, stack.id, stack.wanted);
    const definition = await readStoredDefinition({ core, stack }, content);
    const size = JSON.stringify(content).length;
    known = { content, definition, surroundings: inheritedHashOf(content), size };
    core.defined.set(key, known);
  }
  return { stack, ...known };
}

export async function viewOf(core: StackCore, stack: StackRow): Promise<StackView> {
  const current = await stackRevisionOf(core, stack);
  const rows = await sortedRows(core.db, 'stack_resource', { stack_id: stack.id }, [
    'created_at_us',
    'id',
  ]);
  const types = rows.map((row) => row.stands_for);
  await loadTemplateTypes({ core, stack }, current.content.files, types);
  return { core, ...current, records: rows.map((row) => openResource(core.sealer, row)) };
}
