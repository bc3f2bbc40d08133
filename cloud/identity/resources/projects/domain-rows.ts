/** Rows of domains, which are stored as root projects. */

import { deleteRows, findRows } from '#cloud/state';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { notFound } from '../../failures.ts';
import type { ProjectRow } from '../../tables.ts';
import * as fields from '../fields.ts';
import { mergeOptions } from '../options.ts';
import { removeActor, removeTarget } from '../removal.ts';
import { Rows, rowsOf } from '../rows.ts';
import type { View } from '../views.ts';
import { removeProject } from './project-rows.ts';

export const defaultDomainId = 'default';

export class DomainRows extends Rows<ProjectRow> {
  override async find(db: Db, id: string): Promise<ProjectRow | undefined> {
    const row = await projects.find(db, id);
    return row?.is_domain === 1 ? row : undefined;
  }
}

export const domains = new DomainRows('identity_project', 'domain');
export const findDomain = (db: Db, id: string) => domains.find(db, id);

/** As in Keystone, an unknown domain in a request body gives 404. */
export async function namedDomain(db: Db, id: string): Promise<ProjectRow> {
  const row = await domains.find(db, id);
  if (row === undefined) throw notFound('domain', id);
  return row;
}

export interface NewDomain {
  readonly id?: string | undefined;
  readonly name: string;
  readonly description?: string | null | undefined;
  readonly enabled?: boolean | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly options?: fields.Options | undefined;
  readonly extra?: Record<string, unknown>;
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

export async function emptyDomain(transaction: Tx, row: ProjectRow): Promise<void> {
  const owned = await findRows(transaction, 'identity_project', { domain_id: row.id });
  let left = owned;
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
export const projects = rowsOf('identity_project', 'domain');
