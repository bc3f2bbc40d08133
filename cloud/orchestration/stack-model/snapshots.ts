/**
 * Stack snapshots: the content, and an image or a backup for each resource with data. The id
 * derives from the revision that takes the snapshot, so each image and backup is recorded at once
 * and deleted with it.
 */

import { deleteRows, findRow, insertRows, sortedRows } from '#core/state';
import type { Content, StackCore, Tx } from '../core.ts';
import { sendServiceRequest } from '../resource-runtime/requests.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { rowIdOf } from '../resource-runtime/state.ts';
import type { SnapshotRow, StackRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import { at, isMap, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { ServiceRequest } from '../types/type.ts';

export interface SnapshotContent {
  readonly content: Content;
  /** Each resource and its saved data, keyed by its path through nested stacks. */
  readonly resources: Readonly<Record<string, SnapshotResource>>;
}

export interface SnapshotResource {
  readonly type: string;
  readonly physicalId: string | null;
  readonly kept: ValueMap;
}

/** In a resource's data: the ids of its latest image or backup. */
export const snapshotDataKey = 'kept';

/** In the progress of a nested stack's resource: the root stack's snapshot. */
export const snapshotKey = 'snapshot';

export const snapshotIdOf = (stackId: string, revision: number): string =>
  rowIdOf(stackId, 'snapshot', revision);

export const openSnapshot = (core: StackCore, { id, content }: SnapshotRow): SnapshotContent =>
  parseJson<SnapshotContent>(core.sealer.open(id, content));

const encrypted = (core: StackCore, id: string, content: SnapshotContent): string =>
  core.sealer.seal(id, JSON.stringify(content));

/** Call it in the transaction that writes the snapshot's revision. */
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
    content: encrypted(core, id, { content, resources: {} }),
    created_at_us: core.nowUs(),
  };
  await insertRows(tx, 'stack_snapshot', row);
  return row;
}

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

export async function recordSnapshotData(
  core: StackCore,
  tx: Tx,
  records: readonly ResourceRecord[],
): Promise<void> {
  const saved = records.flatMap((resource) => {
    const kept =
      resource.action === 'SNAPSHOT' ? at(resource.state.data, snapshotDataKey) : undefined;
    return isMap(kept) ? [{ resource, kept }] : [];
  });
  for (const { resource, kept } of saved) {
    const { stack_id: stackId, type, physical_id: physicalId } = resource.row;
    const outer = at(resource.state.progress, snapshotKey);
    const [id, path] = isMap(outer)
      ? [textOf(outer.id ?? ''), textOf(outer.path ?? '')]
      : [snapshotIdOf(stackId, resource.revision), ''];
    const row = await findRow(tx, 'stack_snapshot', { id });
    if (row === undefined) continue;
    const { content, resources } = openSnapshot(core, row);
    const more = { ...resources, [path + resource.name]: { type, physicalId, kept } };
    await tx
      .updateTable('stack_snapshot')
      .set({ content: encrypted(core, id, { content, resources: more }) })
      .where('id', '=', id)
      .execute();
  }
}

export function snapshotDataTree(resources: SnapshotContent['resources']): ValueMap {
  const tree: Record<string, Value> = {};
  for (const [path, { kept }] of Object.entries(resources)) {
    const names = path.split('/');
    const last = names.pop() ?? '';
    let parent = tree;
    for (const name of names) {
      const within = { ...(at(parent, name) as ValueMap | undefined) };
      parent[name] = within;
      parent = within;
    }
    parent[last] = kept;
  }
  return tree;
}

const endpoints: Readonly<Record<string, Pick<ServiceRequest, 'service' | 'path' | 'version'>>> = {
  image_id: { service: 'image', path: '/v2/images' },
  backup_id: { service: 'volume', path: '/backups', version: 'volume 3.59' },
};

export async function discardSnapshot(
  core: StackCore,
  row: SnapshotRow,
  token: () => Promise<string>,
): Promise<void> {
  for (const { kept } of Object.values(openSnapshot(core, row).resources))
    for (const [name, { path, ...endpoint }] of Object.entries(endpoints)) {
      const id: Value | undefined = at(kept, name);
      if (id !== undefined)
        await sendServiceRequest(
          core,
          { key: row.id, token },
          { ...endpoint, method: 'DELETE', path: `${path}/${textOf(id)}` },
        );
    }
  await deleteRows(core.db, 'stack_snapshot', { id: row.id });
}

export const snapshotsOf = (core: StackCore, stackId: string): Promise<SnapshotRow[]> =>
  sortedRows(core.db, 'stack_snapshot', { stack_id: stackId }, ['created_at_us', 'id']);
