/** Routes of endpoints: the URL of a service for one region and interface. */
import Type from 'typebox';
import type { Route } from '#core/api';
import type { IdentityCaller } from '../../caller.ts';
import type { IdentityCore, Tx } from '../../core.ts';
import { badRequest } from '../../failures.ts';
import type { EndpointRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { rowsOf } from '../rows.ts';
import type { View } from '../views.ts';
import { regions } from './regions.ts';
import { services } from './services.ts';

export const endpoints = rowsOf('identity_endpoint', 'endpoint');

export function endpointView({ extra, enabled, ...row }: EndpointRow): View {
  return { ...fields.parseExtra(extra), ...row, region: row.region_id, enabled: enabled === 1 };
}

const face = Type.Union([Type.Literal('public'), Type.Literal('internal'), Type.Literal('admin')]);
const region = Type.Optional(fields.nullable(Type.String({ maxLength: 255 })));
const shared = { region, region_id: region, enabled: Type.Optional(fields.flag) };
const known = ['interface', 'service_id', 'url', 'region', 'region_id', 'enabled'];

export function endpointRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return collectionRoutes(core, {
    rows: endpoints,
    plural: 'endpoints',
    member: 'endpoint',
    create: Type.Object({ interface: face, service_id: fields.id, url: fields.url, ...shared }),
    update: fields.updateSchema({
      interface: Type.Optional(face),
      service_id: Type.Optional(fields.id),
      url: Type.Optional(fields.url),
      ...shared,
    }),
    listing: {
      filters: { interface: 'text', service_id: 'text', region_id: 'text' },
      sortKeys: ['id', 'interface', 'service_id', 'region_id'],
      defaultSort: 'id',
    },
    view: endpointView,
    fresh: async (input, _request, transaction) => ({
      id: core.newId(),
      service_id: input.service_id,
      interface: input.interface,
      region_id: (await regionOf(input, transaction)) ?? null,
      url: input.url,
      enabled: input.enabled === false ? 0 : 1,
      extra: JSON.stringify(fields.extraOf(input, known)),
    }),
    changed: async (before, input, transaction) => ({
      ...before,
      service_id: input.service_id ?? before.service_id,
      interface: input.interface ?? before.interface,
      region_id: fields.updatedValue(await regionOf(input, transaction), before.region_id),
      url: input.url ?? before.url,
      enabled: fields.updatedFlag(input.enabled, before.enabled),
      extra: fields.mergeExtra(before.extra, fields.extraOf(input, known)),
    }),
    check: async (row, _before, transaction) => {
      const missing = (attribute: string) =>
        badRequest(`Expecting to find valid ${attribute} in endpoint.`);
      if ((await services.find(transaction, row.service_id)) === undefined)
        throw missing('service_id');
      if (row.region_id !== null && (await regions.find(transaction, row.region_id)) === undefined)
        throw missing('region_id');
    },
  });
}

/** As in Keystone, the legacy `region` field creates the region if it does not exist. */
async function regionOf(
  input: { readonly region?: string | null; readonly region_id?: string | null },
  transaction: Tx,
): Promise<string | null | undefined> {
  const { region: name } = input;
  if (input.region_id !== undefined || name === undefined || name === null)
    return input.region_id === undefined ? name : input.region_id;
  await transaction
    .insertInto('identity_region')
    .values({ id: name, description: '', parent_region_id: null, extra: '{}' })
    .onConflict((conflict) => conflict.doNothing())
    .execute();
  return name;
}
