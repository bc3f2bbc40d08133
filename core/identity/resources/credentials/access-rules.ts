/** Access rules, which restrict an application credential to certain requests. */

import type { ApiRequest, Caller, Route } from '#core/api';
import { findRow } from '#core/state';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { badRequest, forbidden, notFound } from '../../failures.ts';
import { rulesOf } from '../../rules/access-rules.ts';
import type { AccessRuleRow } from '../../tables.ts';
import { ownerTarget } from '../actors/users.ts';
import { refuseDelegation } from '../roles/delegation.ts';
import { rowsOf } from '../rows.ts';
import { linked, listReply } from '../views.ts';

const rules = rowsOf('identity_access_rule', 'access rule');

export interface AccessRuleInput {
  readonly id?: string;
  readonly service?: string;
  readonly method?: string;
  readonly path?: string;
}

const ruleView = ({ id, service, method, path }: AccessRuleRow) => ({ id, service, method, path });

/**
 * Resolves each rule to one of the user's stored rules, by ID or by content, and creates missing
 * rules.
 */
export async function ensureRules(
  core: IdentityCore,
  transaction: Tx,
  userId: string,
  input: readonly AccessRuleInput[],
): Promise<AccessRuleRow[]> {
  const created: AccessRuleRow[] = [];
  for (const one of input) created.push(await ensureRule(core, transaction, userId, one));
  return created;
}

async function ensureRule(
  core: IdentityCore,
  transaction: Tx,
  userId: string,
  input: AccessRuleInput,
): Promise<AccessRuleRow> {
  const { id, service, method, path } = input;
  if (id !== undefined) {
    const known = await rules.find(transaction, id);
    if (known?.user_id !== userId) throw notFound('access rule', id);
    return known;
  }
  if (service === undefined || method === undefined || path === undefined)
    throw badRequest('An access rule needs a service, a method and a path, or an id.');
  const same = await findRow(transaction, 'identity_access_rule', {
    user_id: userId,
    service,
    method,
    path,
  });
  if (same !== undefined) return same;
  const position = await nextPosition(transaction, userId);
  const row = { id: core.newId(), user_id: userId, service, method, path, place: position };
  await rules.insert(transaction, row);
  return row;
}

async function nextPosition(transaction: Tx, userId: string): Promise<number> {
  const last = await transaction
    .selectFrom('identity_access_rule')
    .select('place')
    .where('user_id', '=', userId)
    .orderBy('place', 'desc')
    .limit(1)
    .executeTakeFirst();
  return (last?.place ?? 0) + 1;
}

export function accessRuleRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  const collection = '/v3/users/:user_id/access_rules';
  const target = ownerTarget(db);
  const theRule = async (request: Request, from: Db = db) => {
    const id = parameter(request, 'access_rule_id');
    const row = await rules.find(from, id);
    if (row?.user_id !== parameter(request, 'user_id')) throw notFound('access rule', id);
    return row;
  };
  const show = (request: ApiRequest<Caller & IdentityCaller, unknown>, row: AccessRuleRow) =>
    linked(request, `users/${row.user_id}/access_rules`, ruleView(row));
  return [
    route.get(collection, {
      policy: 'identity:list_access_rules',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        let query = db
          .selectFrom('identity_access_rule')
          .selectAll()
          .where('user_id', '=', parameter(request, 'user_id'));
        for (const name of ['service', 'method', 'path'] as const) {
          const filter = request.query.get(name);
          if (filter !== null) query = query.where(name, '=', filter);
        }
        const ordered = query.orderBy('place').orderBy('id');
        const rows = await ordered.limit(core.settings.listMax).execute();
        const views = rows.map((row) => show(request, row));
        return listReply(request, 'access_rules', views);
      },
    }),
    route.get(`${collection}/:access_rule_id`, {
      policy: 'identity:get_access_rule',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        return { body: { access_rule: show(request, await theRule(request)) } };
      },
    }),
    route.delete(`${collection}/:access_rule_id`, {
      policy: 'identity:delete_access_rule',
      target,
      handle: async (request) => {
        refuseDelegation(request);
        await core.change(async (transaction) => {
          const row = await theRule(request, transaction);
          await refuseUsed(transaction, row);
          await rules.remove(transaction, row.id);
        });
        return { status: 204 };
      },
    }),
  ];
}

/** Deleting a rule in use would silently change what its credential allows. */
async function refuseUsed(transaction: Tx, rule: AccessRuleRow): Promise<void> {
  const credentials = await transaction
    .selectFrom('identity_application_credential')
    .selectAll()
    .where('user_id', '=', rule.user_id)
    .where('access_rules', 'is not', null)
    .execute();
  for (const credential of credentials) {
    const held = await rulesOf(factsIn(transaction), credential);
    if (held?.some((one) => one.id === rule.id) === true)
      throw forbidden(`Could not delete access rule ${rule.id}: Access rule in use.`);
  }
}
