/** Projects as owners and grantees in S3 ACLs. */

import type { Db } from './core.ts';
import { type Facts, findFact } from './facts/facts.ts';
import { defaultDomainId } from './resources/projects/domain-rows.ts';

export interface ProjectOwner {
  readonly id: string;
  readonly name: string;
  readonly domainId?: string;
}

/** What a new database needs to take over a project's data. */
export interface ProjectSummary {
  readonly id: string;
  /** Unique, also across domains. */
  readonly name: string;
  readonly isOpen: boolean;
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

export async function projectSummaries(db: Db): Promise<ProjectSummary[]> {
  const columns = ['id', 'name', 'domain_id', 'parent_id', 'enabled', 'is_domain'] as const;
  const rows = await db.selectFrom('identity_project').select(columns).execute();
  const byId = new Map(rows.map((row) => [row.id, row]));
  const isOpen = (id: string | null): boolean => {
    const row = byId.get(id ?? '');
    return row === undefined || (row.enabled === 1 && isOpen(row.parent_id));
  };
  return rows
    .filter((row) => row.is_domain === 0)
    .map(({ id, name, domain_id }) => ({
      id,
      name: domain_id === defaultDomainId ? name : `${name.slice(0, 55)}-${id.slice(0, 8)}`,
      isOpen: isOpen(id),
    }));
}
