/** `/resource_providers`: hosts, and providers created through the API. */
import type { ApiReply, Route } from '#core/api';
import { deleteRows, insertRows, updateRows } from '#core/state';
import { type ComputeCaller, parameter, placement, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { conflicting, refused } from '../failures.ts';
import { hasCapacity } from '../hosts/inventories.ts';
import { matches } from './candidates/request.ts';
import { placementFailure } from './failures.ts';
import { groupIn, refuseUnknown } from './query.ts';
import { idOf, noContentReply, providerIn, uncachedReply } from './replies.ts';
import * as schemas from './schemas.ts';
import { type Provider, type ProviderSnapshot, readProviders } from './snapshot.ts';

const path = '/resource_providers';
const one = `${path}/:uuid`;
const rule = (name: string) => `placement:resource_providers:${name}`;

const filters = { uuid: 0, name: 0, member_of: 3, resources: 4, in_tree: 14, required: 18 };

export function providerRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const show = async (request: Request, id: string, status?: number) => {
    const provider = providerIn(await readProviders(core, core.db), id);
    return uncachedReply(core, request, providerView(request, provider), status);
  };
  const create = async (request: Request, body: ProviderSpec): Promise<ApiReply> => {
    const id = idOf(body.uuid ?? core.newId());
    await core.change((transaction) => insert(core, transaction, { ...body, uuid: id }));
    const headers = { Location: `${request.baseUrl}${path}/${id}` };
    if (request.minor < 20) return { status: 201, headers };
    const shown = await show(request, id);
    return { ...shown, headers: { ...shown.headers, ...headers } };
  };
  const change = async (request: Request, body: ProviderSpec): Promise<ApiReply> => {
    const id = parameter(request, 'uuid');
    await core.change((transaction) => update(core, transaction, request, body));
    return show(request, id);
  };
  return [
    placement.get(path, {
      policy: rule('list'),
      handle: async (request) => {
        refuseUnknown(request, filters);
        const snapshot = await readProviders(core, core.db);
        const views = filtered(request, snapshot).map((provider) =>
          providerView(request, provider),
        );
        return uncachedReply(core, request, { resource_providers: views });
      },
    }),
    placement.get(one, {
      policy: rule('show'),
      handle: (request) => show(request, parameter(request, 'uuid')),
    }),
    placement.post(path, {
      policy: rule('create'),
      versions: { until: '1.13' },
      body: schemas.newProvider,
      handle: (request) => create(request, request.body),
    }),
    placement.post(path, {
      policy: rule('create'),
      versions: { from: '1.14' },
      body: schemas.newChild,
      handle: (request) => create(request, request.body),
    }),
    placement.put(one, {
      policy: rule('update'),
      versions: { until: '1.13' },
      body: schemas.renamedProvider,
      handle: (request) => change(request, request.body),
    }),
    placement.put(one, {
      policy: rule('update'),
      versions: { from: '1.14' },
      body: schemas.changedProvider,
      handle: (request) => change(request, request.body),
    }),
    placement.delete(one, {
      policy: rule('delete'),
      handle: async (request) => {
        await core.change((transaction) => remove(core, transaction, parameter(request, 'uuid')));
        return noContentReply;
      },
    }),
  ];
}

interface ProviderSpec {
  readonly name: string;
  readonly uuid?: string;
  readonly parent_provider_uuid?: string | null;
}

function filtered(request: Request, snapshot: ProviderSnapshot): Provider[] {
  const { query } = request;
  const { resources, traits, aggregates, inTree } = groupIn(request, '', snapshot);
  const tree = snapshot.providers.get(idOf(inTree ?? ''))?.rootId;
  const is = (name: string, value: string) => (query.get(name) ?? value) === value;
  return [...snapshot.providers.values()].filter(
    (provider) =>
      is('uuid', provider.id) &&
      is('name', provider.name) &&
      (inTree === undefined || provider.rootId === tree) &&
      matches(provider.traits, traits) &&
      matches(provider.aggregates, aggregates) &&
      Object.entries(resources).every(([name, amount]) =>
        hasCapacity(provider.inventories[name], provider.used[name] ?? 0, amount),
      ),
  );
}

export function providerView({ minor }: Request, provider: Provider) {
  const href = `/placement${path}/${provider.id}`;
  const parts = ['', '/inventories', '/usages'];
  if (minor >= 1) parts.push('/aggregates');
  if (minor >= 6) parts.push('/traits');
  if (minor >= 11) parts.push('/allocations');
  return {
    uuid: provider.id,
    name: provider.name,
    generation: provider.generation,
    links: parts.map((part) => ({ rel: part.slice(1) || 'self', href: `${href}${part}` })),
    ...(minor >= 14
      ? { parent_provider_uuid: provider.parentId, root_provider_uuid: provider.rootId }
      : {}),
  };
}

function refuseTaken(snapshot: ProviderSnapshot, name: string, id: string): void {
  const taken = snapshot.providers.values().find((one) => one.name === name && one.id !== id);
  if (taken !== undefined)
    throw placementFailure(
      'duplicate_name',
      `Conflicting resource provider name: ${name} already exists.`,
    );
}

async function insert(
  core: ComputeCore,
  transaction: Tx,
  body: ProviderSpec & { readonly uuid: string },
) {
  const snapshot = await readProviders(core, transaction);
  const { name, uuid, parent_provider_uuid: parent } = body;
  const why = `Unable to create resource provider "${name}", ${uuid}: Object action create failed because: parent provider UUID`;
  if (parent && idOf(parent) === uuid) throw refused(`${why} cannot be same as UUID.`);
  if (parent && !snapshot.providers.has(idOf(parent))) throw refused(`${why} does not exist.`);
  if (snapshot.providers.has(uuid))
    throw placementFailure(
      'duplicate_name',
      `Conflicting resource provider uuid: ${uuid} already exists.`,
    );
  refuseTaken(snapshot, name, uuid);
  await insertRows(transaction, 'compute_provider', {
    id: uuid,
    name,
    parent_id: parent ? idOf(parent) : null,
    generation: 0,
  });
}

async function update(core: ComputeCore, transaction: Tx, request: Request, body: ProviderSpec) {
  const id = parameter(request, 'uuid');
  const snapshot = await readProviders(core, transaction);
  const provider = providerIn(snapshot, id);
  const { name, parent_provider_uuid: spec } = body;
  const parent = spec === undefined ? provider.parentId : spec && idOf(spec);
  if (provider.reported !== undefined && (name !== provider.name || parent !== null))
    throw conflicting(
      `Resource provider ${provider.id} is a compute host, so its name and parent cannot be changed. Create a child provider instead.`,
    );
  if (parent !== provider.parentId)
    refuseMove(snapshot, provider, { parent, minor: request.minor });
  refuseTaken(snapshot, name, provider.id);
  const changes = { name, parent_id: parent };
  await updateRows(transaction, 'compute_provider', { id: provider.id }, changes);
}

/** Before 1.37, a provider's parent can be set but not changed or removed. */
function refuseMove(
  { providers }: ProviderSnapshot,
  provider: Provider,
  { parent, minor }: { readonly parent: string | null; readonly minor: number },
): void {
  const refuse = (why: string) =>
    refused(
      `Unable to save resource provider ${provider.id}: Object action update failed because: ${why}`,
    );
  if (parent !== null && !providers.has(parent))
    throw refuse('parent provider UUID does not exist.');
  if (provider.parentId !== null && minor < 37)
    throw refuse(
      `${parent === null ? 'un' : 're-'}${parent === null ? '-' : ''}parenting a provider is not currently allowed.`,
    );
  for (let above = providers.get(parent ?? ''); above; above = providers.get(above.parentId ?? ''))
    if (above.id === provider.id)
      throw refuse('creating loop in the provider tree is not allowed.');
}

async function remove(core: ComputeCore, transaction: Tx, id: string): Promise<void> {
  const { providers } = await readProviders(core, transaction);
  const provider = providerIn({ providers } as ProviderSnapshot, id);
  const why = `Unable to delete resource provider ${provider.id}:`;
  if (providers.values().some(({ parentId }) => parentId === provider.id))
    throw placementFailure(
      'resource_provider.cannot_delete_parent',
      `Unable to delete parent resource provider ${provider.id}: It has child resource providers.`,
    );
  if (Object.keys(provider.used).length > 0)
    throw placementFailure('resource_provider.inuse', `${why} Resource provider has allocations.`);
  if (provider.reported !== undefined)
    throw placementFailure(
      'resource_provider.inuse',
      `${why} it is a compute host. Delete its compute service instead.`,
    );
  await deleteRows(transaction, 'compute_provider', { id: provider.id });
  await deleteProviderRows(transaction, provider.id);
}

export async function deleteProviderRows(transaction: Tx, id: string): Promise<void> {
  await deleteRows(transaction, 'compute_inventory', { provider_id: id });
  await deleteRows(transaction, 'compute_provider_mark', { provider_id: id });
}
