/** Projects as owners and grantees in S3 ACLs. */

import type { Db } from './core.ts';
import { type Facts, findFact } from './facts/facts.ts';

export interface ProjectOwner {
  readonly id: string;
  readonly name: string;
  readonly domainId?: string;
}

export async function findProject(facts: Facts, id: string): Promise<ProjectOwner | undefined> {
  const row = await findFact(facts, 'project', id);
  if (row?.is_domain !== 0) return undefined;
  const { name, domain_id: domainId } = row;
  return domainId === null ? { id, name } : { id, name, domainId };
}

export async function projectIds(db: Db): Promise<string[]> {
  const rows = await db
    .selectFrom('identity_project')
    .select('id')
    .where('is_domain', '=', 0)
    .execute();
  return rows.map(({ id }) => id);
}
