/** Reads a balancer's rows as a tree, and writes back what has changed. */

import type { ObjectRow } from '#core/schemas/balancer/migrations';
import { deleteRows, insertRows, sortedRows, updateRows } from '#core/state';
import type { Db, Tx } from '../core.ts';
import { type ObjectStamps, type Objects, Tree } from './tree.ts';

export interface ObjectChange {
  readonly kind: string;
  readonly id: string;
  readonly verb: 'create' | 'update' | 'delete';
}

export const readRows = (db: Db, balancerId: string): Promise<ObjectRow[]> =>
  sortedRows(db, 'balancer_object', { balancer_id: balancerId }, ['created_at_us', 'id']);

export function treeOf(root: Pick<Tree, 'id' | 'projectId'>, rows: readonly ObjectRow[]): Tree {
  const tree = new Tree(root);
  for (const { id, kind, document, created_at_us, updated_at_us } of rows) {
    const stamps = { id, createdAtUs: Number(created_at_us), updatedAtUs: Number(updated_at_us) };
    tree.objects[kind as keyof Objects].set(id, { ...JSON.parse(document), ...stamps });
  }
  return tree;
}

export async function writeTree(
  tx: Tx,
  tree: Tree,
  { rows, nowUs }: { rows: readonly ObjectRow[]; nowUs: number },
): Promise<ObjectChange[]> {
  const left = new Map(rows.map((row) => [row.id, row]));
  const changed: ObjectChange[] = [];
  for (const [kind, objects] of Object.entries<ReadonlyMap<string, ObjectStamps>>(tree.objects))
    for (const object of objects.values()) {
      const { id, createdAtUs, updatedAtUs, ...attributes } = object;
      const document = JSON.stringify(attributes);
      const before = left.get(id);
      left.delete(id);
      if (before?.document === document) continue;
      changed.push({ kind, id, verb: before === undefined ? 'create' : 'update' });
      if (before === undefined)
        await insertRows(tx, 'balancer_object', {
          id,
          kind,
          document,
          balancer_id: tree.id,
          project_id: tree.projectId,
          created_at_us: createdAtUs,
          updated_at_us: updatedAtUs,
        });
      else {
        object.updatedAtUs = nowUs;
        await updateRows(tx, 'balancer_object', { id }, { document, updated_at_us: nowUs });
      }
    }
  for (const { kind, id } of left.values()) {
    await deleteRows(tx, 'balancer_object', { id });
    changed.push({ kind, id, verb: 'delete' });
  }
  return changed;
}
