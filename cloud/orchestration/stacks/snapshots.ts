/**
 * A stack as it was: its content, and for resources that hold data an image or a backup. A snapshot is taken by a revision and has its id from it, so
 * that whatever is made for it is written down at once and goes with it.
 */

import { createHash } from 'node:crypto';
import { deleteRows, findRow, insertRows, sortedRows } from '#cloud/state';
import type { StackCore, Tx } from '../core.ts';
import { askService } from '../stack-resources/requests.ts';
import type { ResourceRecord } from '../stack-resources/state.ts';
import type { SnapshotRow, StackRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import { at, isMap, textOf, type Value, type ValueMap } from '../template/value.ts';
import type { ServiceRequest } from '../types/type.ts';
import type { Content } from './content.ts';

export interface SnapshotContent {
  readonly content: Content;
  /** What each was, and where its data is kept; by name, after those of the stacks that it is within. */
  readonly resources: Readonly<Record<string, KeptResource>>;
}

export interface KeptResource {
  readonly type: string;
  readonly physicalId: string | null;
  readonly kept: ValueMap;
}

/** How a type's data remember what was kept of it last. */
export const keptKey = 'kept';

/** In the progress of what is within another stack: the snapshot that all of it is for. */
export const snapshotKey = 'snapshot';

export function snapshotIdOf(stackId: string, revision: number): string {
  const hex = createHash('sha256').update(`${stackId}/snapshot/${revision}`).digest('hex');
  const parts = [0, 8, 12, 16, 20, 32];
  return parts
    .slice(1)
    .map((end, index) => hex.slice(parts[index], end))
    .join('-');
}

export const openSnapshot = (core: StackCore, { id, content }: SnapshotRow): SnapshotContent =>
  parseJson<SnapshotContent>(core.sealer.open(id, content));

const sealed = (core: StackCore, id: string, content: SnapshotContent): string =>
  core.sealer.seal(id, JSON.stringify(content));

/** In the transaction that begins the revision of this number. */
export async function beginSnapshot(
  core: StackCore,
  tx: Tx,
  stack: Pick<StackRow, 'id' | 'wanted'>,
  name: string | null,
  content: Content,
): Promise<SnapshotRow> {
  const id = snapshotIdOf(stack.id, stack.wanted);
  const row: SnapshotRow = {
    id,
    stack_id: stack.id,
    name,
    status: 'IN_PROGRESS',
    reason: 'Snapshot started',
    content: sealed(core, id, { content, resources: {} }),
    created_at_us: core.nowUs(),
  };
  await insertRows(tx, 'stack_snapshot', row);
  return row;
}

/** Of the one that is being taken, if there is one. */
export async function endSnapshot(
  tx: Tx,
  stackId: string,
  status: 'COMPLETE' | 'FAILED',
  reason: string,
): Promise<void> {
  await tx
    .updateTable('stack_snapshot')
    .set({ status, reason })
    .where('stack_id', '=', stackId)
    .where('status', '=', 'IN_PROGRESS')
    .execute();
}

/** What resources have had kept goes into the snapshot that it was for. */
export async function writeKept(
  core: StackCore,
  tx: Tx,
  things: readonly ResourceRecord[],
): Promise<void> {
  const found = things.flatMap((thing) => {
    const kept = thing.action === 'SNAPSHOT' ? at(thing.state.data, keptKey) : undefined;
    return isMap(kept) ? [{ thing, kept }] : [];
  });
  for (const { thing, kept } of found) {
    const { stack_id: stackId, type, physical_id: physicalId } = thing.row;
    const outer = at(thing.state.progress, snapshotKey);
    const [id, path] = isMap(outer)
      ? [textOf(outer.id ?? ''), textOf(outer.path ?? '')]
      : [snapshotIdOf(stackId, thing.revision), ''];
    const row = await findRow(tx, 'stack_snapshot', { id });
    if (row === undefined) continue;
    const { content, resources } = openSnapshot(core, row);
    const more = { ...resources, [path + thing.name]: { type, physicalId, kept } };
    await tx
      .updateTable('stack_snapshot')
      .set({ content: sealed(core, id, { content, resources: more }) })
      .where('id', '=', id)
      .execute();
  }
}

/** What was kept, as resources have it on the way back: those of a stack within are within. */
export function keptTree(resources: SnapshotContent['resources']): ValueMap {
  const tree: Record<string, Value> = {};
  for (const [path, { kept }] of Object.entries(resources)) {
    const names = path.split('/');
    const last = names.pop() ?? '';
    let place = tree;
    for (const name of names) {
      const within = { ...(at(place, name) as ValueMap | undefined) };
      place[name] = within;
      place = within;
    }
    place[last] = kept;
  }
  return tree;
}

const places: Readonly<Record<string, Pick<ServiceRequest, 'service' | 'path' | 'version'>>> = {
  image_id: { service: 'image', path: '/v2/images' },
  backup_id: { service: 'volume', path: '/backups', version: 'volume 3.59' },
};

/** The images and backups go, then the snapshot. */
export async function discardSnapshot(
  core: StackCore,
  row: SnapshotRow,
  token: () => Promise<string>,
): Promise<void> {
  for (const { kept } of Object.values(openSnapshot(core, row).resources))
    for (const [name, { path, ...place }] of Object.entries(places)) {
      const id: Value | undefined = at(kept, name);
      if (id !== undefined)
        await askService(
          core,
          { key: row.id, token },
          { ...place, method: 'DELETE', path: `${path}/${textOf(id)}` },
        );
    }
  await deleteRows(core.db, 'stack_snapshot', { id: row.id });
}

export const snapshotsOf = (core: StackCore, stackId: string): Promise<SnapshotRow[]> =>
  sortedRows(core.db, 'stack_snapshot', { stack_id: stackId }, ['created_at_us', 'id']);
