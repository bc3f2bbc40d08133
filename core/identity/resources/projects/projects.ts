/** Routes of projects, which form a hierarchy within a domain. */
import { sql } from 'kysely';
import Type from 'typebox';
import Value from 'typebox/value';
import type { PolicyTarget, Route } from '#core/api';
import { callerOf, domainOf, type IdentityCaller, type Request } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { badRequest, forbidden, forbiddenAction } from '../../failures.ts';
import { descendantsOf, lineageOf } from '../../project-tree.ts';
import type { ProjectRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { refuseImmutable, refuseImmutableRemoval } from '../options.ts';
import { revokesProtectedRoles } from '../roles/protected-roles.ts';
import { domainRow, emptyDomain } from './domain-rows.ts';
import { checkedChange, isClosedToManagers, refuseOwnRemoval } from './own-projects.ts';
import { hierarchyOf } from './project-hierarchy.ts';
import {
  clearProject,
  matchesTags,
  projectRow,
  projects,
  projectView,
  updatedProject,
} from './project-rows.ts';

/** Managers may not change a domain or `service`, or remove a more privileged user's project. */
async function changeTarget(
  db: Db,
  row: ProjectRow | undefined,
  { method, body }: Request,
): Promise<PolicyTarget> {
  if (row === undefined) return { target: {} };
  const ends = method === 'DELETE' || Value.Check(disabling, body);
  const above =
    row.is_domain === 1 ||
    isClosedToManagers(row) ||
    (ends && (await revokesProtectedRoles(db, row)));
  return {
    target: {
      project: { id: row.id, domain_id: row.domain_id ?? row.id, above_managers: above },
    },
  };
}

const disabling = Type.Object({ project: Type.Object({ enabled: Type.Literal(false) }) });

const shared = {
  description: Type.Optional(fields.nullable(fields.text)),
  enabled: Type.Optional(fields.flag),
  tags: Type.Optional(fields.tags),
  options: Type.Optional(fields.options),
  domain_id: Type.Optional(fields.nullable(fields.id)),
  parent_id: Type.Optional(fields.nullable(fields.id)),
  is_domain: Type.Optional(fields.flag),
};
const create = Type.Object({ ...shared, name: fields.projectName });
const update = fields.updateSchema({ ...shared, name: Type.Optional(fields.projectName) });
const known = [...Object.keys(shared), 'name'];

export function projectRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return collectionRoutes(core, {
    rows: projects,
    plural: 'projects',
    member: 'project',
    create,
    update,
    listing: {
      filters: { name: 'text', enabled: 'flag', domain_id: 'text', parent_id: 'text' },
      sortKeys: ['id', 'name', 'domain_id', 'enabled'],
      defaultSort: 'name',
    },
    view: projectView,
    target: (row, request) => changeTarget(core.db, row, request),
    createTarget: async (input, request) => ({
      target: { project: { domain_id: await domainForProject(core.db, input, request) } },
    }),
    listTarget: (request) => ({ target: { domain_id: domainOf(request) } }),
    where: (request) => {
      const asDomains = /^(1|true)$/i.test(request.query.get('is_domain') ?? '') ? 1 : 0;
      const kind = sql<boolean>`is_domain = ${asDomains}`;
      const confinedTo = domainOf(request);
      return confinedTo === undefined ? [kind] : [kind, sql<boolean>`domain_id = ${confinedTo}`];
    },
    keep: (view, request) => Array.isArray(view.tags) && matchesTags(view.tags, request.query),
    fresh: async (input, request, transaction) => {
      const extra = fields.extraOf(input, known);
      if (input.is_domain === true) return actingAsDomain(core, input, request, extra);
      return projectRow(core, transaction, {
        ...input,
        domainId: await domainForProject(transaction, input, request),
        parentId: input.parent_id ?? undefined,
        extra,
      });
    },
    changed: async (before, input, transaction) => {
      const what = before.is_domain === 1 ? 'domain' : 'project';
      refuseImmutable(before, input, what);
      refuseMove(before, input);
      if (input.enabled !== undefined) await refuseSplit(before, input.enabled, transaction);
      return checkedChange(before, updatedProject(before, input, fields.extraOf(input, known)));
    },
    removing: async (row, transaction) => {
      refuseImmutableRemoval(row, row.is_domain === 1 ? 'domain' : 'project');
      refuseOwnRemoval(row);
      if (row.is_domain === 1) await emptyDomain(transaction, row);
      else await clearProject(transaction, row);
    },
    detail: (row, request) => hierarchyOf(core, row, request),
  });
}

/** The policy must check the domain that the project gets, which may be its parent's. */
async function domainForProject(
  db: Db,
  input: Type.Static<typeof create>,
  request: Request,
): Promise<string> {
  const parent = await projects.find(db, input.parent_id ?? '');
  return domainForNew(request, input.domain_id ?? parent?.domain_id ?? parent?.id);
}

/** Creating a project with `is_domain` creates a domain, and needs the right to do so. */
function actingAsDomain(
  core: IdentityCore,
  input: Type.Static<typeof create>,
  request: Request,
  extra: Record<string, unknown>,
): ProjectRow {
  if (!request.may('identity:create_domain')) throw forbiddenAction('identity:create_project');
  if ((input.parent_id ?? null) !== null || (input.domain_id ?? null) !== null)
    throw badRequest('only root projects are allowed to act as domains.');
  return domainRow(core, { ...input, extra });
}

function refuseMove(before: ProjectRow, input: Type.Static<typeof update>): void {
  if (input.parent_id !== undefined && input.parent_id !== before.parent_id)
    throw forbidden('Update of `parent_id` is not allowed.');
  if (input.domain_id !== undefined && input.domain_id !== before.domain_id)
    throw badRequest('Cannot change Domain ID');
  if (input.is_domain !== undefined && input.is_domain !== (before.is_domain === 1))
    throw badRequest('Update of `is_domain` is not allowed.');
}

/** An enabled project cannot have a disabled parent. */
async function refuseSplit(before: ProjectRow, enabled: boolean, db: Db): Promise<void> {
  if (enabled === (before.enabled === 1) || before.is_domain === 1) return;
  const others = enabled ? await lineageOf(db, before.id) : await descendantsOf(db, [before.id]);
  if (!others.some((other) => other.enabled !== Number(enabled))) return;
  throw forbidden(
    enabled
      ? `Cannot enable project ${before.id} since it has disabled parents`
      : `Cannot disable project ${before.id} since its subtree contains enabled projects.`,
  );
}

/** Defaults to the domain of the token's scope, or else to the user's. */
export function domainForNew(request: Request, requested: string | null | undefined): string {
  if (requested !== undefined && requested !== null) return requested;
  const { info } = callerOf(request);
  if (info.scope.kind === 'domain') return info.scope.id;
  if (info.scope.kind === 'project') return info.scope.domain.id;
  return info.user.domain.id;
}
