/** The projects as the data disks record them, for a start without the database. */

import type { Db } from './core.ts';
import { defaultDomainId } from './resources/projects/domain-rows.ts';

/** What a new database needs to take over a project's data. */
export interface ProjectSummary {
  readonly id: string;
  /** Unique, also across domains. */
  readonly name: string;
  readonly isOpen: boolean;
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
