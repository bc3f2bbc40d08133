/** Routes of roles. */
import { sql } from 'kysely';
import Type from 'typebox';
import type { ApiRequest, Route } from '#core/api';
import type { IdentityCaller } from '../../caller.ts';
import type { IdentityCore, Tx } from '../../core.ts';
import { forbiddenAction } from '../../failures.ts';
import type { RoleRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { mergeOptions, refuseImmutable, refuseImmutableRemoval } from '../options.ts';
import { domains } from '../projects/domain-rows.ts';
import { rowsOf } from '../rows.ts';
import type { View } from '../views.ts';

export const roles = rowsOf('identity_role', 'role');

interface NewRole {
  readonly name: string;
  readonly domainId?: string;
  readonly description?: string | null | undefined;
  readonly options?: fields.Options | undefined;
  readonly extra?: object;
}

const roleRow = (core: IdentityCore, role: NewRole): RoleRow => ({
  id: core.newId(),
  domain_id: role.domainId ?? '',
  name: role.name.trim(),
  description: role.description ?? null,
  options: mergeOptions('{}', role.options),
  extra: JSON.stringify(role.extra ?? {}),
});

export async function insertRole(
  core: IdentityCore,
  transaction: Tx,
  role: NewRole,
): Promise<RoleRow> {
  const row = roleRow(core, role);
  await roles.insert(transaction, row, row.name);
  return row;
}

export function roleView(row: RoleRow): View {
  return {
    ...fields.parseExtra(row.extra),
    id: row.id,
    name: row.name,
    domain_id: row.domain_id === '' ? null : row.domain_id,
    description: row.description,
    options: JSON.parse(row.options),
  };
}

const shared = {
  domain_id: Type.Optional(fields.nullable(fields.id)),
  description: Type.Optional(fields.nullable(fields.text)),
  options: Type.Optional(fields.options),
};
const known = ['name', 'domain_id', 'description', 'options'];

/** A domain-specific role has rules of its own, besides the rules for all roles. */
function requireDomainRule(
  request: Pick<ApiRequest<IdentityCaller, unknown>, 'may'>,
  verb: string,
  domainId: string | null | undefined,
): void {
  const rule = `identity:${verb}_domain_role`;
  if (domainId && !request.may(rule, { target: { role: { domain_id: domainId } } }))
    throw forbiddenAction(rule);
}

export function roleRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return collectionRoutes(core, {
    rows: roles,
    plural: 'roles',
    member: 'role',
    create: Type.Object({ ...shared, name: fields.name }),
    update: fields.updateSchema({ ...shared, name: Type.Optional(fields.name) }),
    listing: {
      filters: { name: 'text', domain_id: 'text' },
      sortKeys: ['id', 'name'],
      defaultSort: 'name',
    },
    view: roleView,
    target: (row, request) => {
      if (request.method === 'PATCH') requireDomainRule(request, 'update', row?.domain_id);
      if (request.method === 'DELETE') requireDomainRule(request, 'delete', row?.domain_id);
      return {
        target: { role: row && { domain_id: row.domain_id === '' ? undefined : row.domain_id } },
      };
    },
    createTarget: (input, request) => {
      requireDomainRule(request, 'create', input.domain_id);
      return {};
    },
    where: (request) => {
      // Domain-specific roles are listed only with a `domain_id` filter.
      const domainId = request.query.get('domain_id');
      if (domainId === null || domainId === '') return [sql<boolean>`domain_id = ''`];
      if (!request.may('identity:list_domain_roles', { target: { domain_id: domainId } }))
        throw forbiddenAction('identity:list_domain_roles');
      return [];
    },
    fresh: (input) =>
      roleRow(core, {
        ...input,
        domainId: input.domain_id ?? '',
        extra: fields.extraOf(input, known),
      }),
    changed: (before, input) => {
      refuseImmutable(before, input, 'role');
      fields.refuseOtherDomain(before.domain_id, input.domain_id);
      return {
        ...before,
        name: input.name?.trim() ?? before.name,
        description: fields.updatedValue(input.description, before.description),
        options: mergeOptions(before.options, input.options),
        extra: fields.mergeExtra(before.extra, fields.extraOf(input, known)),
      };
    },
    check: async (row, before, transaction) => {
      if (before === undefined && row.domain_id !== '')
        await domains.get(transaction, row.domain_id);
    },
    removing: async (row) => refuseImmutableRemoval(row, 'role'),
  });
}
