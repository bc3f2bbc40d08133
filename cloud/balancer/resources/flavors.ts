/** Flavors and flavor profiles, which select one HAProxy instance or two. */
import { type Caller, conflict, invalid, pickFields, type Route } from '#core/api';
import { deleteRows, insertRows, sortedRows, updateRows } from '#core/state';
import { type BalancerCore, type Db, route, type Tx } from '../core.ts';
import { ensureValid, notFound } from '../failures.ts';
import { providerName } from '../model/attributes.ts';
import {
  type Fields,
  flag,
  type Input,
  matching,
  object,
  oneOf,
  readAll,
  readChanges,
  text,
  uuid,
  withDefault,
} from '../model/fields.ts';
import type { Balancer } from '../model/tree.ts';
import { ruleOf } from '../policies.ts';
import { collection, inputOf, ownProject, policiesOf, wrappedSchema } from './collection.ts';
import { listReply } from './listing.ts';

type Entry = Input & { readonly id: string };

interface Catalog {
  readonly kind: 'flavor' | 'flavorprofile';
  readonly rule: string;
  readonly fields: Fields;
  /** Cannot change while the entry is in use. */
  readonly frozen: readonly string[];
  readonly usedBy: readonly [kind: string, attribute: string];
  check(tx: Tx, entry: Entry): unknown;
}

const capabilities = {
  loadbalancer_topology: withDefault(oneOf('SINGLE', 'ACTIVE_STANDBY'), 'ACTIVE_STANDBY'),
};

const catalogs: readonly Catalog[] = [
  {
    kind: 'flavor',
    rule: 'flavor',
    fields: {
      name: text,
      description: withDefault(text, ''),
      enabled: flag(true),
      flavor_profile_id: uuid,
    },
    frozen: ['flavor_profile_id'],
    usedBy: ['loadbalancer', 'flavor_id'],
    check: async (tx, { id, name, flavor_profile_id }) => {
      await getEntry(tx, 'flavorprofile', String(flavor_profile_id));
      if ((await entriesOf(tx, 'flavor')).some((one) => one.name === name && one.id !== id))
        throw conflict(`A flavor named ${name} already exists. Choose another name.`);
    },
  },
  {
    kind: 'flavorprofile',
    rule: 'flavor-profile',
    fields: { name: text, provider_name: providerName, flavor_data: matching(/./, 'JSON', 4_096) },
    frozen: ['provider_name', 'flavor_data'],
    usedBy: ['flavor', 'flavor_profile_id'],
    check: (_, profile) => topologyOf(profile),
  },
];

function topologyOf(profile: Entry): string {
  try {
    return readAll(capabilities, object(JSON.parse(String(profile.flavor_data)), 'flavor_data'))
      .loadbalancer_topology;
  } catch (error) {
    throw error instanceof SyntaxError
      ? invalid(`flavor_data is not JSON: ${error.message}`)
      : error;
  }
}

async function entriesOf(db: Db, kind: string): Promise<Entry[]> {
  const rows = await sortedRows(db, 'balancer_object', { kind }, ['id']);
  return rows.map(({ id, document }) => ({ id, ...JSON.parse(document) }));
}

async function getEntry(db: Db, kind: Catalog['kind'], id: string): Promise<Entry> {
  const entry = (await entriesOf(db, kind)).find((one) => one.id === id);
  if (entry === undefined) throw notFound(kind === 'flavor' ? 'Flavor' : 'Flavor Profile', id);
  return entry;
}

/** Also gives a new balancer its flavor's provider. */
export async function replicasOf(
  tx: Tx,
  balancer: Balancer,
  namesProvider: boolean,
): Promise<number> {
  if (balancer.flavor_id === null) return 2;
  const flavor = (await entriesOf(tx, 'flavor')).find(({ id }) => id === balancer.flavor_id);
  ensureValid(
    flavor?.enabled,
    `Invalid flavor_id: ${balancer.flavor_id} does not exist or is disabled.`,
  );
  const profile = await getEntry(tx, 'flavorprofile', String(flavor.flavor_profile_id));
  const provider = providerName(profile.provider_name, 'provider_name');
  ensureValid(
    !namesProvider || provider === balancer.provider,
    `Flavor ${flavor.id} is for the provider ${provider}.`,
  );
  balancer.provider = provider;
  return topologyOf(profile) === 'SINGLE' ? 1 : 2;
}

export const flavorRoutes = (core: BalancerCore): Route<Caller>[] =>
  catalogs.flatMap((catalog) => catalogRoutes(core, catalog));

function catalogRoutes(core: BalancerCore, catalog: Catalog): Route<Caller>[] {
  const { kind, rule, fields, frozen, usedBy, check } = catalog;
  const [path, body] = [`/lbaas/${kind}s`, wrappedSchema(kind)];
  const refuseUsed = async (tx: Tx, id: string): Promise<void> => {
    const user = (await entriesOf(tx, usedBy[0])).find((one) => one[usedBy[1]] === id);
    if (user)
      throw conflict(
        `The ${kind} ${id} is in use by the ${usedBy[0]} ${user.id}. Delete that first.`,
      );
  };
  const routes = collection<Entry>({
    path,
    id: `${kind}_id`,
    names: [kind, `${kind}s`],
    policies: policiesOf(rule),
    route: (declaration) => route({ ...declaration, target: ownProject }),
    find: (_, id) => getEntry(core.db, kind, id),
    views: ({ query }, entries) => entries.map((entry) => pickFields(entry, query)),
    create: {
      body,
      run: (request) =>
        core.change(async (tx) => {
          const [id, nowUs] = [core.newId(), core.nowUs()];
          const entry = { id, ...readAll(fields, inputOf(request, kind)) };
          await check(tx, entry);
          await insertRows(tx, 'balancer_object', {
            id,
            kind,
            balancer_id: '',
            project_id: '',
            document: JSON.stringify(entry),
            created_at_us: nowUs,
            updated_at_us: nowUs,
          });
          return entry;
        }),
    },
    update: {
      body,
      run: (request, { id }) =>
        core.change(async (tx) => {
          const before = await getEntry(tx, kind, id);
          const entry: Entry = { ...before, ...readChanges(fields, inputOf(request, kind)) };
          if (frozen.some((name) => entry[name] !== before[name])) await refuseUsed(tx, id);
          await check(tx, entry);
          await updateRows(
            tx,
            'balancer_object',
            { id },
            { document: JSON.stringify(entry), updated_at_us: core.nowUs() },
          );
          return entry;
        }),
    },
    delete: {
      run: (_, { id }) =>
        core.change(async (tx) => {
          await refuseUsed(tx, id);
          await deleteRows(tx, 'balancer_object', { id });
        }),
    },
  });
  const listing = route.get(path, {
    policy: ruleOf(rule, 'get_all'),
    target: ownProject,
    handle: async (request) => listReply(request, `${kind}s`, await entriesOf(core.db, kind)),
  });
  return [listing, ...routes];
}
