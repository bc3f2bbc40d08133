/** Rows and views of projects. */
import type { PolicyTarget } from '#cloud/api';
import { findRow } from '#cloud/state';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { identityFailure } from '../../failures.ts';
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
  const refuse = (detail: string) => identityFailure('schema-invalid', { detail });
  const parentId = project.parentId ?? project.domainId;
  const parent = await projects.find(transaction, parentId);
  if (parent === undefined) throw refuse(`Could not find project: ${parentId}.`);
  const domain = await projects.find(transaction, project.domainId);
  if (domain?.is_domain !== 1) throw refuse(`Could not find domain: ${project.domainId}.`);
  const above = [parent, ...(await lineageOf(transaction, parent.id))];
  if (above.at(-1)?.id !== domain.id)
    throw refuse(
      `Cannot create project, since it specifies its domain_id ${domain.id}, but specifies a parent in a different domain (${above.at(-1)?.id}).`,
    );
  const disabled = above.find((ancestor) => ancestor.enabled === 0);
  if (disabled !== undefined)
    throw refuse(
      `cannot create a project in a branch containing a disabled project: ${disabled.id}`,
    );
  // The domain is the first of the strict model's two levels.
  const depthMax =
    core.settings.limitModel === 'strict_two_level'
      ? Math.min(2, core.settings.projectDepthMax)
      : core.settings.projectDepthMax;
  if (above.length >= depthMax)
    throw identityFailure('forbidden', {
      why: `Max hierarchy depth reached for ${parent.id} branch.`,
    });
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
export const tagsOf = (row: ProjectRow): string[] => {
  const tags: unknown = JSON.parse(row.tags);
  return Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string') : [];
};
/** A domain that acts as a project is its own domain. */
export const projectTarget = (row: ProjectRow | undefined): PolicyTarget => ({
  target: { project: row && { id: row.id, domain_id: row.domain_id ?? row.id } },
});

/** Keystone's filters `tags`, `tags-any`, `not-tags` and `not-tags-any`. */
export function matchesTags(tags: readonly string[], query: URLSearchParams): boolean {
  const requested = (name: string) => query.get(name)?.split(',');
  const all = requested('tags');
  const any = requested('tags-any');
  const notAll = requested('not-tags');
  const notAny = requested('not-tags-any');
  const has = (tag: string) => tags.includes(tag);
  if (all?.every(has) === false || any?.some(has) === false) return false;
  return notAll?.every(has) !== true && notAny?.some(has) !== true;
}

export async function removeProject(transaction: Tx, row: ProjectRow): Promise<void> {
  await clearProject(transaction, row);
  await projects.remove(transaction, row.id);
}

/** Deletes a project's dependent rows; fails if it has child projects. */
export async function clearProject(transaction: Tx, row: ProjectRow): Promise<void> {
  const child = await findRow(transaction, 'identity_project', { parent_id: row.id }, ['id']);
  if (child !== undefined)
    throw identityFailure('forbidden', {
      why: `Cannot delete the project ${row.id} since it is not a leaf in the hierarchy. Use the cascade option if you want to delete a whole subtree.`,
    });
  await removeTarget(transaction, 'project', row.id);
}
