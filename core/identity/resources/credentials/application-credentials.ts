/** Application credentials: secrets that carry some of a user's roles in one project. */

import Type from 'typebox';
import { isoMicros, randomSecret } from '#common';
import { closedObject, type Route } from '#core/api';
import { deleteRows, findRow, insertRows } from '#core/state';
import { callerOf, type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { idsIn } from '../../facts/facts.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { badRequest, forbiddenAction } from '../../failures.ts';
import { type AccessRule, rulesOf } from '../../rules/access-rules.ts';
import type { RoleRef } from '../../rules/roles.ts';
import type { ApplicationCredentialRow } from '../../tables.ts';
import { ownerTarget } from '../actors/users.ts';
import * as fields from '../fields.ts';
import { onDuplicate } from '../removal.ts';
import { refuseDelegation } from '../roles/delegation.ts';
import { linked, listReply, requireRow, type View } from '../views.ts';
import { ensureRules } from './access-rules.ts';

const createBody = Type.Object({
  application_credential: Type.Object({
    name: fields.name,
    description: Type.Optional(fields.nullable(fields.text)),
    secret: Type.Optional(fields.nullable(Type.String({ maxLength: 255 }))),
    expires_at: Type.Optional(fields.nullable(Type.String({ maxLength: 64 }))),
    unrestricted: Type.Optional(fields.nullable(fields.flag)),
    roles: Type.Optional(
      Type.Array(Type.Object({ id: Type.Optional(fields.id), name: Type.Optional(fields.name) }), {
        maxItems: 100,
      }),
    ),
    access_rules: Type.Optional(
      Type.Array(
        closedObject({
          id: Type.Optional(fields.id),
          service: Type.Optional(fields.id),
          method: Type.Optional(Type.String({ pattern: '^(POST|GET|HEAD|PATCH|PUT|DELETE)$' })),
          path: Type.Optional(Type.String({ maxLength: 225, pattern: '^/.*' })),
        }),
        { maxItems: 100 },
      ),
    ),
  }),
});

export function applicationCredentialRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  const collection = '/v3/users/:user_id/application_credentials';
  const target = ownerTarget(db);
  const theCredential = async (request: Request, from: Db = db) => {
    const id = parameter(request, 'credential_id');
    const row = await findRow(from, 'identity_application_credential', {
      id,
      user_id: parameter(request, 'user_id'),
    });
    return requireRow(row, 'application credential', id);
  };
  const show = async (request: Request, row: ApplicationCredentialRow) =>
    linked(
      request,
      `users/${row.user_id}/application_credentials`,
      view(row, await rolesOf(db, row), await rulesOf(factsIn(db), row)),
    );

  return [
    route.get(collection, {
      policy: 'identity:list_application_credentials',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        const userId = parameter(request, 'user_id');
        const name = request.query.get('name');
        let query = db
          .selectFrom('identity_application_credential')
          .selectAll()
          .where('user_id', '=', userId);
        if (name !== null) query = query.where('name', '=', name);
        const rows = await query.orderBy('name').limit(core.settings.listMax).execute();
        const views = await Promise.all(rows.map((row) => show(request, row)));
        return listReply(request, 'application_credentials', views);
      },
    }),
    route.post(collection, {
      policy: 'identity:create_application_credential',
      body: createBody,
      target,
      handle: async (request) => {
        const input = request.body.application_credential;
        const { info } = callerOf(request);
        if (info.scope.kind !== 'project')
          throw badRequest(
            'Creating an application credential requires a project-scoped token. Log in to a project.',
          );
        refuseRestricted(request);
        refuseDelegation(request);
        const roles = input.roles === undefined ? info.roles : chosen(input.roles, info.roles);
        const secret = input.secret || randomSecret(core.random, 64);
        const row: ApplicationCredentialRow = {
          id: core.newId(),
          user_id: info.user.id,
          project_id: info.scope.id,
          name: input.name,
          description: input.description ?? null,
          secret_hash: await core.passwords.hash(secret),
          expires_at_us: fields.expiryIn(
            input.expires_at,
            core.clock,
            'Timestamp not in expected format.',
          ),
          unrestricted: input.unrestricted === true ? 1 : 0,
          role_ids: JSON.stringify(roles.map((role) => role.id)),
          access_rules: null,
        };
        const created = await core.change(async (transaction) => {
          const rules =
            input.access_rules === undefined
              ? undefined
              : await ensureRules(core, transaction, row.user_id, input.access_rules);
          const ids = rules && JSON.stringify(rules.map((rule) => rule.id));
          const whole = { ...row, access_rules: ids ?? null };
          await onDuplicate('application_credential', row.name, () =>
            insertRows(transaction, 'identity_application_credential', whole),
          );
          return whole;
        });
        const shown = await show(request, created);
        return { status: 201, body: { application_credential: { ...shown, secret } } };
      },
    }),
    route.get(`${collection}/:credential_id`, {
      policy: 'identity:get_application_credential',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        return {
          body: { application_credential: await show(request, await theCredential(request)) },
        };
      },
    }),
    route.delete(`${collection}/:credential_id`, {
      policy: 'identity:delete_application_credential',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        refuseRestricted(request);
        await core.change(async (transaction) => {
          const { id } = await theCredential(request, transaction);
          await deleteRows(transaction, 'identity_application_credential', { id });
        });
        return { status: 204 };
      },
    }),
  ];
}

/** Otherwise a leaked credential could create further credentials that outlive it. */
function refuseRestricted(request: Request): void {
  if (callerOf(request).info.applicationCredential?.unrestricted === false)
    throw forbiddenAction(
      "Using method 'application_credential' is not allowed for managing additional application credentials",
    );
}

function chosen(
  requested: readonly { readonly id?: string; readonly name?: string }[],
  held: readonly RoleRef[],
): readonly RoleRef[] {
  return requested.map((reference) => {
    const role = held.find((other) =>
      reference.id === undefined ? other.name === reference.name : other.id === reference.id,
    );
    if (role === undefined)
      throw badRequest(
        'Invalid application credential: your token does not have all of the requested roles. Request only roles that you hold.',
      );
    return role;
  });
}

async function rolesOf(db: Db, row: ApplicationCredentialRow) {
  const known = idsIn(row.role_ids);
  if (known.length === 0) return [];
  const roles = await db
    .selectFrom('identity_role')
    .select(['id', 'name'])
    .where('id', 'in', known)
    .execute();
  return roles.map((role) => ({ ...role, domain_id: null }));
}

function view(
  row: ApplicationCredentialRow,
  roles: readonly View[],
  rules: readonly AccessRule[] | undefined,
): View {
  return {
    ...(rules === undefined ? {} : { access_rules: rules }),
    id: row.id,
    name: row.name,
    description: row.description,
    user_id: row.user_id,
    project_id: row.project_id,
    system: null,
    roles,
    expires_at: row.expires_at_us === null ? null : isoMicros(row.expires_at_us).replace('Z', ''),
    unrestricted: row.unrestricted === 1,
  };
}
