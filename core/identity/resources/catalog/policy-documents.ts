/** Policy documents, and their associations with endpoints and services (OS-ENDPOINT-POLICY). */
import { sql } from 'kysely';
import Type from 'typebox';
import type { Method, Route } from '#core/api';
import { deleteRows, findRow } from '#core/state';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { notFound } from '../../failures.ts';
import type { EndpointRow, PolicyAssociationRow, PolicyRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { rowsOf } from '../rows.ts';
import { linked, listReply, type View } from '../views.ts';
import { endpoints, endpointView } from './endpoints.ts';
import { regions } from './regions.ts';
import { services } from './services.ts';

const policies = rowsOf('identity_policy', 'policy');
const blob = Type.String({ maxLength: 65_535 });
const type = Type.String({ maxLength: 255 });
const known = ['blob', 'type'];

const policyView = ({ extra, ...row }: PolicyRow): View => ({
  ...fields.parseExtra(extra),
  ...row,
});

/** The kinds of association, most specific first. */
const kinds = [
  { name: 'endpoint', path: 'endpoints/:endpoint_id' },
  { name: 'region_and_service', path: 'services/:service_id/regions/:region_id' },
  { name: 'service', path: 'services/:service_id' },
] as const;

type PolicyScope = Omit<PolicyAssociationRow, 'policy_id'>;

async function scopeOf(request: Request, db: Db): Promise<PolicyScope> {
  const { endpoint_id: endpointId, service_id: serviceId, region_id: regionId } = request.params;
  if (endpointId !== undefined) await endpoints.get(db, endpointId);
  if (serviceId !== undefined) await services.get(db, serviceId);
  if (regionId !== undefined) await regions.get(db, regionId);
  return {
    endpoint_id: endpointId ?? '',
    service_id: serviceId ?? '',
    region_id: regionId ?? '',
  };
}

export function policyRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  return [
    ...collectionRoutes(core, {
      rows: policies,
      plural: 'policies',
      member: 'policy',
      create: Type.Object({ blob, type }),
      update: fields.updateSchema({ blob: Type.Optional(blob), type: Type.Optional(type) }),
      listing: { filters: { type: 'text' }, sortKeys: ['id', 'type'], defaultSort: 'id' },
      view: policyView,
      fresh: (input) => ({
        id: core.newId(),
        type: input.type,
        blob: input.blob,
        extra: JSON.stringify(fields.extraOf(input, known)),
      }),
      changed: (before, input) => ({
        ...before,
        type: input.type ?? before.type,
        blob: input.blob ?? before.blob,
        extra: fields.mergeExtra(before.extra, fields.extraOf(input, known)),
      }),
    }),
    ...kinds.flatMap((kind) => associationRoutes(core, kind)),
    route.get('/v3/policies/:policy_id/OS-ENDPOINT-POLICY/endpoints', {
      policy: 'identity:list_endpoints_for_policy',
      handle: async (request) => {
        const policy = await policies.get(db, parameter(request, 'policy_id'));
        const all = await endpoints.list(db, sql<boolean>`1 = 1`);
        const views: View[] = [];
        for (const row of all) {
          const inForce = await policyInForce(db, row);
          if (inForce === policy.id) views.push(linked(request, 'endpoints', endpointView(row)));
        }
        return listReply(request, 'endpoints', views);
      },
    }),
    route.get('/v3/endpoints/:endpoint_id/OS-ENDPOINT-POLICY/policy', {
      policy: 'identity:get_policy_for_endpoint',
      handle: async (request) => {
        const row = await endpoints.get(db, parameter(request, 'endpoint_id'));
        const id = await policyInForce(db, row);
        if (id === undefined)
          throw notFound('policy', `No policy is associated with endpoint ${row.id}`);
        const policy = await policies.get(db, id);
        return { body: { policy: linked(request, 'policies', policyView(policy)) } };
      },
    }),
  ];
}

function associationRoutes(
  core: IdentityCore,
  kind: (typeof kinds)[number],
): Route<IdentityCaller>[] {
  const { db } = core;
  const path = `/v3/policies/:policy_id/OS-ENDPOINT-POLICY/${kind.path}`;
  const one = (
    method: Method,
    verb: string,
    handle: (policyId: string, scope: PolicyScope, request: Request) => Promise<void>,
  ) =>
    route({
      method,
      path,
      policy: `identity:${verb}_policy_association_for_${kind.name}`,
      handle: async (request) => {
        const policy = await policies.get(db, parameter(request, 'policy_id'));
        await handle(policy.id, await scopeOf(request, db), request);
        return { status: 204 };
      },
    });
  return [
    one('PUT', 'create', async (policyId, scope) => {
      await core.change((transaction) =>
        transaction
          .insertInto('identity_policy_association')
          .values({ policy_id: policyId, ...scope })
          .onConflict((conflict) =>
            conflict.columns(['endpoint_id', 'service_id', 'region_id']).doUpdateSet({
              policy_id: policyId,
            }),
          )
          .execute(),
      );
    }),
    one('GET', 'check', async (policyId, scope) => {
      if ((await policyAt(db, scope)) !== policyId) throw notFound('policy association', policyId);
    }),
    one('DELETE', 'delete', async (policyId, scope) => {
      await core.change((transaction) =>
        deleteRows(transaction, 'identity_policy_association', { policy_id: policyId, ...scope }),
      );
    }),
  ];
}

async function policyAt(db: Db, scope: PolicyScope): Promise<string | undefined> {
  const row = await findRow(db, 'identity_policy_association', scope, ['policy_id']);
  return row?.policy_id;
}

/**
 * The endpoint's policy, or else the service's policy in the nearest region, or else the service's
 * general policy.
 */
async function policyInForce(db: Db, row: EndpointRow): Promise<string | undefined> {
  const own = await policyAt(db, { endpoint_id: row.id, service_id: '', region_id: '' });
  if (own !== undefined) return own;
  let regionId = row.region_id;
  for (let depth = 0; regionId !== null && depth <= 32; depth++) {
    const scope = { endpoint_id: '', service_id: row.service_id, region_id: regionId };
    const policyId = await policyAt(db, scope);
    if (policyId !== undefined) return policyId;
    regionId = (await regions.find(db, regionId))?.parent_region_id ?? null;
  }
  return policyAt(db, { endpoint_id: '', service_id: row.service_id, region_id: '' });
}
