/** Rows of domains, which are stored as root projects. */

import { deleteRows, findRows } from '#core/state';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { forbidden } from '../../failures.ts';
import type { ProjectRow } from '../../tables.ts';
import * as fields from '../fields.ts';
import { mergeOptions } from '../options.ts';
import { removeActor, removeTarget } from '../removal.ts';
import { Rows } from '../rows.ts';
import type { View } from '../views.ts';
import { type NewProject, removeProject } from './project-rows.ts';

export const defaultDomainId = 'default';

export class DomainRows extends Rows<ProjectRow> {
  override async find(db: Db, id: string): Promise<ProjectRow | undefined> {
    const row = await super.find(db, id);
    return row?.is_domain === 1 ? row : undefined;
  }
}

export const domains = new DomainRows('identity_project', 'domain');
export const findDomain = (db: Db, id: string) => domains.find(db, id);

export interface NewDomain extends Omit<NewProject, 'domainId' | 'parentId'> {
  readonly id?: string | undefined;
}

export function domainRow(core: IdentityCore, domain: NewDomain): ProjectRow {
  return {
    id: domain.id ?? core.newId(),
    domain_id: null,
    parent_id: null,
    name: domain.name.trim(),
    description: domain.description ?? '',
    enabled: domain.enabled === false ? 0 : 1,
    is_domain: 1,
    tags: JSON.stringify(domain.tags ?? []),
    options: mergeOptions('{}', domain.options),
    extra: JSON.stringify(domain.extra ?? {}),
  };
}

export async function insertDomain(
  core: IdentityCore,
  transaction: Tx,
  domain: NewDomain,
): Promise<ProjectRow> {
  const row = domainRow(core, domain);
  await domains.insert(transaction, row, row.name);
  return row;
}

export function domainView(row: ProjectRow): View {
  return {
    ...fields.parseExtra(row.extra),
    id: row.id,
    name: row.name,
    description: row.description,
    enabled: row.enabled === 1,
    tags: JSON.parse(row.tags),
    options: JSON.parse(row.options),
  };
}

/** Deletes what a domain owns; fails unless it is disabled. */
export async function emptyDomain(transaction: Tx, row: ProjectRow): Promise<void> {
  if (row.enabled === 1)
    throw forbidden('Cannot delete a domain that is enabled, please disable it first.');
  let left = await findRows(transaction, 'identity_project', { domain_id: row.id });

  while (left.length > 0) {
    const parents = new Set(left.map((project) => project.parent_id));
    const leaves = left.filter((project) => !parents.has(project.id));
    for (const leaf of leaves) await removeProject(transaction, leaf);
    left = left.filter((project) => parents.has(project.id));
  }
  for (const type of ['user', 'group'] as const) {
    const table = type === 'user' ? 'identity_user' : 'identity_group';
    const actors = await transaction
      .selectFrom(table)
      .select('id')
      .where('domain_id', '=', row.id)
      .execute();
    for (const actor of actors) await removeActor(transaction, type, actor.id);
    await transaction.deleteFrom(table).where('domain_id', '=', row.id).execute();
  }
  await deleteRows(transaction, 'identity_role', { domain_id: row.id });
  await removeTarget(transaction, 'domain', row.id);
}
