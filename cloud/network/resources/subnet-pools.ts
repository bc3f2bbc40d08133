/** Subnet pools, and address scopes, within which pools cannot overlap. */
import type { Caller, Route } from '#core/api';
import { bitsOf, cidrOf, overlaps, versionOf } from '../addresses/ip.ts';
import { type Actor, actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import {
  type Input,
  mutable,
  optionalField,
  readOnly,
  required,
  standardFields,
} from '../model/attributes.ts';
import type { AddressScope, SubnetPool } from '../model/documents.ts';
import { enforce } from '../model/enforcement.ts';
import { notFound } from '../model/not-found.ts';
import {
  cidr,
  flag,
  integerIn,
  listOf,
  name,
  notEmpty,
  oneOf,
  orNull,
  toNumber,
  uuid,
} from '../model/readers.ts';
import { type Resource, standardNames, type WriteContext } from '../model/resource.ts';
import { AnyBody, getInPath } from '../model/routes.ts';
import { mayUse, sharedWith } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';
import { shareWith, unshare } from './rbac-grants.ts';

const length = integerIn(0, 128);
const prefixes = listOf(cidr, 64);

const poolAttributes = {
  ...standardFields(notEmpty(255)),
  name: required(notEmpty(255), { put: true }),
  prefixes: required(prefixes, { put: true, filter: false, sort: false }),
  ip_version: readOnly(),
  default_prefixlen: optionalField(length, { put: true }),
  min_prefixlen: optionalField(length, { put: true }),
  max_prefixlen: optionalField(length, { put: true }),
  default_quota: optionalField(orNull(integerIn(0, 2_147_483_647)), { put: true }),
  address_scope_id: mutable(orNull(uuid), null),
  is_default: mutable(flag, false),
  shared: { ...mutable(flag, false), put: false },
};

const scopeAttributes = {
  ...standardFields(name),
  ip_version: required(oneOf([4, 6], toNumber)),
  shared: mutable(flag, false),
};

export function subnetPools(core: NetworkCore): Resource<'subnetpool'> {
  return {
    ...standardNames('subnetpool', '/v2.0/subnetpools'),
    attributes: poolAttributes,
    sharedAs: 'subnetpool',
    indexed: { name: 'name', address_scope_id: 'address_scope_id' },
    views: async (db, documents, actor) => {
      const shared = await sharedWith(core, db, 'subnetpool', actor.projectId);
      return documents.map((pool) => ({
        ...plainView(poolAttributes, pool),
        // Neutron returns strings here, and numbers everywhere else.
        min_prefixlen: String(pool.min_prefixlen),
        max_prefixlen: String(pool.max_prefixlen),
        default_prefixlen: String(pool.default_prefixlen),
        shared: shared.has(pool.id),
      }));
    },
    create: (tx, values, change) => createPool(core, tx, values, change),
    update: (tx, before, values, { actor }) => updatePool(core, tx, before, values, actor),
    remove: async (tx, pool) => {
      const used = await core.list(tx, 'subnet', { by: { subnetpool_id: pool.id } });
      if (used.length > 0)
        throw fail(
          'subnet-pool-delete-error',
          `Unable to delete subnet pool: Subnet pool has existing allocations.`,
        );
      await unshare(core, tx, pool.id);
      await core.remove(tx, pool);
    },
    lock: () => 'network subnets',
  };
}

async function createPool(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  { actor }: WriteContext,
): Promise<SubnetPool> {
  const { shared, ...input } = values as Partial<SubnetPool> & Input & { shared: boolean };
  const list = mergePrefixes(input.prefixes ?? []);
  const [first] = list;
  if (first === undefined) throw badRequest('Bad subnetpool request: Subnet pool has no prefixes.');
  const version = versionOf(first);
  const min = input.min_prefixlen ?? (version === 4 ? 8 : 64);
  const pool: SubnetPool = {
    ...(input as SubnetPool),
    id: core.newId(),
    prefixes: list,
    ip_version: version,
    min_prefixlen: min,
    max_prefixlen: input.max_prefixlen ?? bitsOf(version),
    default_prefixlen: input.default_prefixlen ?? min,
    default_quota: input.default_quota ?? null,
  };
  checkShape(pool);
  await checkDefault(core, tx, pool);
  await checkScope(core, tx, pool, actor);
  const created = await core.insert(tx, 'subnetpool', pool);
  await core.count(tx, 'subnetpool', created);
  if (shared) await shareWith(core, tx, created, '*', 'access_as_shared', 'subnetpool');
  return created;
}

export const mergePrefixes = (prefixes: readonly string[]): string[] => {
  const cidrs = prefixes.map(cidrOf);
  return prefixes.filter((_, at) => {
    const one = cidrs[at];
    return !cidrs.some(
      (other, index) =>
        one !== undefined &&
        index !== at &&
        overlaps(one, other) &&
        (other.prefixLength < one.prefixLength ||
          (other.prefixLength === one.prefixLength && index < at)),
    );
  });
};

export async function checkPool(
  core: NetworkCore,
  tx: Tx,
  pool: SubnetPool,
  actor: Actor,
): Promise<void> {
  checkShape(pool);
  await checkScope(core, tx, pool, actor);
}

function checkShape(pool: SubnetPool): void {
  if (pool.prefixes.some((one) => versionOf(one) !== pool.ip_version))
    throw badRequest('Bad subnetpool request: Cannot mix IPv4 and IPv6 prefixes in a subnet pool.');
  const { min_prefixlen: min, max_prefixlen: max, default_prefixlen: usual } = pool;
  const limit = bitsOf(pool.ip_version);
  if (max > limit || min > max || usual < min || usual > max)
    throw fail(
      'illegal-subnet-pool-prefix-bounds',
      `Illegal prefix bounds: min_prefixlen=${min}, default_prefixlen=${usual}, max_prefixlen=${max}.`,
    );
}

async function checkDefault(core: NetworkCore, tx: Tx, pool: SubnetPool): Promise<void> {
  if (!pool.is_default) return;
  const others = await core.list(tx, 'subnetpool');
  const other = others.find(
    (one) => one.is_default && one.ip_version === pool.ip_version && one.id !== pool.id,
  );
  if (other !== undefined)
    throw fail(
      'default-subnetpool-exists',
      `A default subnetpool for this IP family has already been set. Only one default may exist per IP family`,
    );
}

async function checkScope(
  core: NetworkCore,
  tx: Tx,
  pool: SubnetPool,
  actor: Actor,
): Promise<void> {
  if (pool.address_scope_id === null) return;
  const scope = await core.find(tx, 'address_scope', pool.address_scope_id);
  if (scope === undefined || !(await mayUse(core, tx, scope, 'address_scope', actor)))
    throw notFound('address_scope', pool.address_scope_id);
  if (scope.ip_version !== pool.ip_version)
    throw fail(
      'illegal-subnet-pool-association-to-address-scope',
      `Illegal subnetpool association: subnetpool ${pool.id} cannot be associated with address scope ${scope.id} because subnetpool ip_version is not ${scope.ip_version}.`,
    );
  const others = await core.list(tx, 'subnetpool', { by: { address_scope_id: scope.id } });
  const cidrs = pool.prefixes.map(cidrOf);
  const clash = others.find(
    (other) =>
      other.id !== pool.id &&
      other.prefixes.some((one) => cidrs.some((own) => overlaps(own, cidrOf(one)))),
  );
  if (clash !== undefined)
    throw fail(
      'address-scope-prefix-conflict',
      `Subnet pool ${pool.id} cannot be associated with address scope ${scope.id} because its prefixes overlap with those of subnet pool ${clash.id}.`,
    );
}

async function updatePool(
  core: NetworkCore,
  tx: Tx,
  before: SubnetPool,
  values: Input,
  actor: Actor,
): Promise<SubnetPool> {
  const input = values as Partial<SubnetPool>;
  const updated: SubnetPool = {
    ...before,
    ...input,
    prefixes: mergePrefixes(input.prefixes ?? before.prefixes),
  };
  const lost = before.prefixes.filter(
    (one) =>
      !updated.prefixes
        .map(cidrOf)
        .some((prefix) => prefix.first <= cidrOf(one).first && prefix.last >= cidrOf(one).last),
  );
  if (lost.length > 0)
    throw fail(
      'illegal-subnet-pool-update',
      `Illegal subnetpool update : Existing prefixes must be a subset of the new prefixes.`,
    );
  checkShape(updated);
  await checkDefault(core, tx, updated);
  await checkScope(core, tx, updated, actor);
  return await core.update(tx, 'subnetpool', before, { ...input, prefixes: updated.prefixes });
}

export function addressScopes(core: NetworkCore): Resource<'address_scope'> {
  return {
    ...standardNames('address_scope', '/v2.0/address-scopes'),
    attributes: scopeAttributes,
    sharedAs: 'address_scope',
    indexed: { name: 'name' },
    views: async (db, documents, actor) => {
      const shared = await sharedWith(core, db, 'address_scope', actor.projectId);
      return documents.map((scope) => ({
        ...plainView(scopeAttributes, scope),
        shared: shared.has(scope.id),
      }));
    },
    create: async (tx, values) => {
      const { shared, ...input } = values as unknown as AddressScope & { shared: boolean };
      const scope = await core.insert(tx, 'address_scope', { ...input, id: core.newId() });
      if (shared) await shareWith(core, tx, scope, '*', 'access_as_shared', 'address_scope');
      return scope;
    },
    update: async (tx, before, values) => {
      const { shared, ...input } = values;
      if (shared === false)
        throw fail(
          'address-scope-update-error',
          `Unable to update address scope ${before.id} : Shared address scope can't be unshared`,
        );
      if (shared === true)
        await shareWith(core, tx, before, '*', 'access_as_shared', 'address_scope');
      return await core.update(tx, 'address_scope', before, input);
    },
    remove: async (tx, scope) => {
      const used = await core.list(tx, 'subnetpool', { by: { address_scope_id: scope.id } });
      if (used.length > 0)
        throw fail(
          'address-scope-in-use',
          `Unable to complete operation on address scope ${scope.id}. There are one or more subnet pools in use on the address scope`,
        );
      await unshare(core, tx, scope.id);
      await core.remove(tx, scope);
    },
  };
}

export function subnetPoolActions(core: NetworkCore): Route<Caller>[] {
  const resource = subnetPools(core);
  const action = (verb: string, next: (pool: SubnetPool, input: readonly string[]) => string[]) =>
    route.put(`/v2.0/subnetpools/:id/${verb}`, {
      policy: 'any-token',
      body: AnyBody,
      handle: async (request: Request) => {
        const actor = actorOf(request);
        const input = prefixes((request.body as Input).prefixes ?? null) as string[];
        const changed = await core.change(async (tx) => {
          const { document, target } = await getInPath(core, tx, resource, request);
          enforce(actor, verb, target);
          const taken = (await core.list(tx, 'subnet', { by: { subnetpool_id: document.id } })).map(
            (one) => cidrOf(one.cidr),
          );
          const updated = { ...document, prefixes: next(document, input) };
          const removed = input.map(cidrOf);
          if (
            verb === 'remove_prefixes' &&
            taken.some((one) => removed.some((other) => overlaps(one, other)))
          )
            throw fail(
              'illegal-subnet-pool-update',
              'Illegal subnetpool update : One or more subnets have been allocated from the removed prefixes.',
            );
          await checkPool(core, tx, updated, actor);
          return await core.update(tx, 'subnetpool', document, { prefixes: updated.prefixes });
        }, 'network subnets');
        return { body: { prefixes: changed.prefixes } };
      },
    });
  return [
    action('add_prefixes', (pool, input) => mergePrefixes([...pool.prefixes, ...input])),
    action('remove_prefixes', (pool, input) => pool.prefixes.filter((one) => !input.includes(one))),
  ];
}
