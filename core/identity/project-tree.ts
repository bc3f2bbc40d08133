/** The project hierarchy in the database: ancestors, descendants, and where a user holds roles. */
import type { Db } from './core.ts';
import { factsIn } from './facts/stored-facts.ts';
import { ancestorsOf, assignmentsOfUser, type EffectiveRoleOptions } from './rules/roles.ts';
import type { ProjectRow } from './tables.ts';

/** A project's ancestors, nearest first, its domain last. */
export const lineageOf = (db: Db, projectId: string): Promise<ProjectRow[]> =>
  ancestorsOf(
    (id) => db.selectFrom('identity_project').selectAll().where('id', '=', id).executeTakeFirst(),
    projectId,
  );

export async function targetsOfUser(
  db: Db,
  userId: string,
  type: 'project' | 'domain',
  also: EffectiveRoleOptions = {},
): Promise<ProjectRow[]> {
  const assignments = await assignmentsOfUser(factsIn(db), userId, also);
  const direct = assignments
    .filter((row) => row.target_type === type && row.inherited === 0)
    .map((row) => row.target_id);
  const byId = new Map<string, ProjectRow>();
  const keep = (rows: readonly ProjectRow[]) => {
    for (const row of rows) byId.set(row.id, row);
  };
  if (direct.length > 0)
    keep(await db.selectFrom('identity_project').selectAll().where('id', 'in', direct).execute());
  if (type === 'project') {
    const above = assignments.filter((row) => row.inherited === 1).map((row) => row.target_id);
    keep(await descendantsOf(db, above));
  }
  return [...byId.values()];
}

export async function descendantsOf(db: Db, ids: readonly string[]): Promise<ProjectRow[]> {
  const byId = new Map<string, ProjectRow>();
  let level = [...ids];
  while (level.length > 0) {
    const below: ProjectRow[] = await db
      .selectFrom('identity_project')
      .selectAll()
      .where('parent_id', 'in', level)
      .where('is_domain', '=', 0)
      .execute();
    const fresh = below.filter((row) => !byId.has(row.id));
    for (const row of fresh) byId.set(row.id, row);
    level = fresh.map((row) => row.id);
  }
  return [...byId.values()];
}
