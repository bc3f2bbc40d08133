/** Service providers (OS-FEDERATION): other clouds that accept this cloud's users. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import type { ServiceProviderRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { rowsOf } from '../rows.ts';
import { linked, type View } from '../views.ts';

const rows = rowsOf('identity_service_provider', 'service provider');

export async function enabledServiceProviders(db: Db): Promise<View[]> {
  return await db
    .selectFrom('identity_service_provider')
    .select(['id', 'auth_url', 'sp_url'])
    .where('enabled', '=', 1)
    .orderBy('id')
    .execute();
}

const shared = {
  description: Type.Optional(fields.nullable(fields.text)),
  enabled: Type.Optional(fields.flag),
  relay_state_prefix: Type.Optional(fields.nullable(Type.String({ maxLength: 255 }))),
};
const create = closedObject({ ...shared, auth_url: fields.url, sp_url: fields.url });
const view = (row: ServiceProviderRow): View => ({ ...row, enabled: row.enabled === 1 });

export function serviceProviderRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const fresh = (input: Type.Static<typeof create>, id: string): ServiceProviderRow => ({
    id,
    auth_url: input.auth_url,
    sp_url: input.sp_url,
    description: input.description ?? null,
    relay_state_prefix: input.relay_state_prefix ?? 'ss:mem:',
    enabled: input.enabled === true ? 1 : 0,
  });
  return [
    ...collectionRoutes(core, {
      rows,
      plural: 'service_providers',
      member: 'service_provider',
      prefix: '/OS-FEDERATION',
      idName: 'sp_id',
      verbs: ['list', 'show', 'update', 'delete'],
      create,
      update: Type.Object(
        {
          ...shared,
          auth_url: Type.Optional(fields.url),
          sp_url: Type.Optional(fields.url),
        },
        { additionalProperties: false, minProperties: 1 },
      ),
      listing: {
        filters: { id: 'text', enabled: 'flag' },
        sortKeys: ['id'],
        defaultSort: 'id',
      },
      view,
      fresh: (input) => fresh(input, core.newId()),
      changed: (before, input) => ({
        ...before,
        auth_url: input.auth_url ?? before.auth_url,
        sp_url: input.sp_url ?? before.sp_url,
        description: fields.updatedValue(input.description, before.description),
        relay_state_prefix: input.relay_state_prefix ?? before.relay_state_prefix,
        enabled: fields.updatedFlag(input.enabled, before.enabled),
      }),
    }),
    route.put('/v3/OS-FEDERATION/service_providers/:sp_id', {
      policy: 'identity:create_service_provider',
      body: Type.Object({ service_provider: create }),
      handle: async (request: Request<{ service_provider: Type.Static<typeof create> }>) => {
        const row = fresh(request.body.service_provider, parameter(request, 'sp_id'));
        await core.change((transaction) => rows.insert(transaction, row));
        const shown = linked(request, 'OS-FEDERATION/service_providers', view(row));
        return { status: 201, body: { service_provider: shown } };
      },
    }),
  ];
}
