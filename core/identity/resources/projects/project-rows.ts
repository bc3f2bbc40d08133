/** Rows and views of projects. */
import { type PolicyTarget, tagFilter } from '#core/api';
import { findRow } from '#core/state';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { idsIn } from '../../facts/facts.ts';
import { badRequest, forbidden } from '../../failures.ts';
import { lineageOf } from '../../project-tree.ts';
import type { ProjectRow } from '../../tables.ts';
import * as fields from '../fields.ts';
import { mergeOptions } from '../options.ts';
import { removeTarget } from '../removal.ts';
import { rowsOf } from '../rows.ts';
import type { View } from '../views.ts';

export const projects = rowsOf('identity_project', 'project');
export const findProject = (db: Db, id: string) => projects.find(db, id);

export interface NewProject {
  readonly name: string;
  readonly domainId: string;
  readonly parentId?: string | undefined;
  readonly description?: string | null | undefined;
  readonly enabled?: boolean | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly options?: fields.Options | undefined;
  readonly extra?: Record<string, unknown>;
}

/** Validates a new project's position in the hierarchy, and returns its row. */
export async function projectRow(
  core: IdentityCore,
  transaction: Tx,
  project: NewProject,
): Promise<ProjectRow> {
  const parentId = project.parentId ?? project.domainId;
  const parent = await projects.find(transaction, parentId);
  if (parent === undefined) throw badRequest(`Could not find project: ${parentId}.`);
  const domain = await projects.find(transaction, project.domainId);
  if (domain?.is_domain !== 1) throw badRequest(`Could not find domain: ${project.domainId}.`);
  const above = [parent, ...(await lineageOf(transaction, parent.id))];
  if (above.at(-1)?.id !== domain.id)
    throw badRequest(
      `Cannot create project, since it specifies its domain_id ${domain.id}, but specifies a parent in a different domain (${above.at(-1)?.id}).`,
    );
  const disabled = above.find((ancestor) => ancestor.enabled === 0);
  if (disabled !== undefined)
    throw badRequest(
      `cannot create a project in a branch containing a disabled project: ${disabled.id}`,
    );
  // The domain is the first of the strict model's two levels.
  const depthMax =
    core.settings.limitModel === 'strict_two_level'
      ? Math.min(2, core.settings.projectDepthMax)
      : core.settings.projectDepthMax;
  if (above.length >= depthMax)
    throw forbidden(`Max hierarchy depth reached for ${parent.id} branch.`);
  return {
    id: core.newId(),
    domain_id: domain.id,
    parent_id: parent.id,
    name: project.name.trim(),
    description: project.description ?? '',
    enabled: project.enabled === false ? 0 : 1,
    is_domain: 0,
    tags: JSON.stringify(project.tags ?? []),
    options: mergeOptions('{}', project.options),
    extra: JSON.stringify(project.extra ?? {}),
  };
}

export async function insertProject(
  core: IdentityCore,
  transaction: Tx,
  project: NewProject,
): Promise<ProjectRow> {
  const row = await projectRow(core, transaction, project);
  await projects.insert(transaction, row, row.name);
  return row;
}

/** Applies the fields that projects and domains share. */
export const updatedProject = (
  before: ProjectRow,
  input: Partial<Omit<NewProject, 'domainId'>>,
  extra: View,
): ProjectRow => ({
  ...before,
  name: input.name?.trim() ?? before.name,
  description: input.description ?? before.description,
  enabled: fields.updatedFlag(input.enabled, before.enabled),
  tags: input.tags === undefined ? before.tags : JSON.stringify(input.tags),
  options: mergeOptions(before.options, input.options),
  extra: fields.mergeExtra(before.extra, extra),
});

export function projectView(row: ProjectRow): View {
  return {
    ...fields.parseExtra(row.extra),
    id: row.id,
    name: row.name,
    domain_id: row.domain_id,
    description: row.description,
    enabled: row.enabled === 1,
    // As in Keystone, the parent of a top-level project is its domain.
    parent_id: row.parent_id,
    is_domain: row.is_domain === 1,
    tags: tagsOf(row),
    options: JSON.parse(row.options),
  };
}
export const tagsOf = (row: ProjectRow): string[] => idsIn(row.tags);
/** A domain that acts as a project is its own domain. */
export const projectTarget = (row: ProjectRow | undefined): PolicyTarget => ({
  target: { project: row && { id: row.id, domain_id: row.domain_id ?? row.id } },
});

/** Keystone's filters `tags`, `tags-any`, `not-tags` and `not-tags-any`. */
export function matchesTags(tags: readonly string[], query: URLSearchParams): boolean {
  return tagFilter((name) => query.get(name)?.split(',') ?? [])(tags);
}

export async function removeProject(transaction: Tx, row: ProjectRow): Promise<void> {
  await clearProject(transaction, row);
  await projects.remove(transaction, row.id);
}

/** Deletes a project's dependent rows; fails if it has child projects. */
export async function clearProject(transaction: Tx, row: ProjectRow): Promise<void> {
  const child = await findRow(transaction, 'identity_project', { parent_id: row.id }, ['id']);
  if (child !== undefined)
    throw forbidden(
      `Cannot delete the project ${row.id} since it is not a leaf in the hierarchy. Use the cascade option if you want to delete a whole subtree.`,
    );
  await removeTarget(transaction, 'project', row.id);
}
