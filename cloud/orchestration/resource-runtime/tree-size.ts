/** The size of a stack together with its nested stacks. */
import { sql } from 'kysely';
import { findRow } from '#core/state';
import type { Db, StackCore, Tx } from '../core.ts';
import type { StackRow } from '../tables.ts';

export interface TreeSize {
  /** Resources that exist, without replaced ones. */
  readonly existing: number;
  /** Omits resources that the change in progress has not reached, as it may remove them. */
  readonly wanted: number;
  /** Those that were created before `sinceUs`. */
  readonly older: number;
}

const isDesired = sql`(r.action <> 'DELETE' and (
  r.revision = s.wanted or s.failure is not null or (s.wanted = s.settled and s.has_leftovers = 0)))`;

/** A nested stack has the id of its resource. */
const treeOf = (rootId: string) => sql`
  with recursive tree (id, is_wanted) as (
    select id, 1 from stack where id = ${rootId}
    union all
    select child.id, case when tree.is_wanted = 1 and r.is_current = 1 and ${isDesired} then 1 else 0 end
    from tree
    join stack s on s.id = tree.id
    join stack child on child.parent_id = tree.id
    join stack_resource r on r.id = child.id
  )`;

export async function treeSizeOf(db: Db | Tx, rootId: string, sinceUs = 0): Promise<TreeSize> {
  const { rows } = await sql<TreeSize>`${treeOf(rootId)}
    select count(*) as existing,
      sum(case when tree.is_wanted = 1 and ${isDesired} then 1 else 0 end) as wanted,
      sum(case when r.created_at_us < ${sinceUs} then 1 else 0 end) as older
    from tree
    join stack s on s.id = tree.id
    join stack_resource r on r.stack_id = tree.id
    where r.is_current = 1`.execute(db);
  const { existing, wanted, older } = rows[0] ?? {};
  return { existing: Number(existing), wanted: Number(wanted), older: Number(older) };
}

export async function treeBytesOf(db: Db | Tx, rootId: string): Promise<number> {
  const { rows } = await sql<{ bytes: number | null }>`${treeOf(rootId)}
    select sum(length(r.state)) as bytes
    from tree join stack_resource r on r.stack_id = tree.id`.execute(db);
  return Number(rows[0]?.bytes);
}

type Root = Pick<StackRow, 'id' | 'parent_id' | 'begun_at_us' | 'wanted' | 'settled'>;

export async function rootOf(db: Db | Tx, stack: Root): Promise<Root> {
  if (stack.parent_id === null) return stack;
  const parent = await findRow(db, 'stack', { id: stack.parent_id }, [
    'id',
    'parent_id',
    'begun_at_us',
    'wanted',
    'settled',
  ]);
  return parent === undefined ? stack : await rootOf(db, parent);
}

/** A stack that already exceeds the setting can be updated as long as it does not grow. */
export async function resourcesAllowed({ db, settings }: StackCore, id: string): Promise<number> {
  const max = settings.resourcesPerStack;
  return max < 0 ? max : Math.max(max, (await treeSizeOf(db, id)).existing);
}
