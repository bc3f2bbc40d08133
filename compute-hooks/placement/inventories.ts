/** Provider inventories. Changes of a host's `reserved` and ratios survive its next report. */
import type { ApiReply, Route } from '#core/api';
import { bumpGenerations } from '../allocations.ts';
import { type ComputeCaller, parameter, placement, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { conflicting, missing, refused } from '../failures.ts';
import { type Inventories, type Inventory, reportedInventories } from '../hosts/inventories.ts';
import { placementFailure } from './failures.ts';
import { noContentReply, providerIn, providerInPath, uncachedReply } from './replies.ts';
import * as schemas from './schemas.ts';
import { type Provider, type ProviderSnapshot, readProviders } from './snapshot.ts';

const path = '/resource_providers/:uuid/inventories';
const one = `${path}/:name`;
const rule = (name: string) => `placement:resource_providers:inventories:${name}`;

type Written = Partial<Inventory> & { readonly resource_provider_generation?: number };

export function inventoryRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const showAll = async (request: Request) => {
    const { inventories, generation } = await providerInPath(core, request);
    return uncachedReply(core, request, { inventories, resource_provider_generation: generation });
  };
  const showOne = async (request: Request, name: string, status?: number) => {
    const { id, inventories, generation } = await providerInPath(core, request);
    const existing = inventories[name];
    if (existing === undefined)
      throw missing(`No inventory of class ${name.slice(0, 255)} for ${id}`);
    return uncachedReply(
      core,
      request,
      { ...existing, resource_provider_generation: generation },
      status,
    );
  };
  const write = (request: Request, change: (provider: Provider) => InventoryChange) =>
    core.change(async (transaction) => {
      const snapshot = await readProviders(core, transaction);
      const provider = providerIn(snapshot, parameter(request, 'uuid'));
      await writeInventories(core, transaction, {
        ...change(provider),
        snapshot,
        provider,
        minor: request.minor,
      });
    });
  return [
    placement.get(path, { policy: rule('list'), handle: showAll }),
    placement.get(one, {
      policy: rule('show'),
      handle: (request) => showOne(request, parameter(request, 'name')),
    }),
    placement.post(path, {
      policy: rule('create'),
      body: schemas.newInventory,
      handle: async (request): Promise<ApiReply> => {
        const { resource_class: name, ...written } = request.body;
        await write(request, ({ inventories }) => {
          if (inventories[name] === undefined)
            return { set: { [name]: written }, generation: written.resource_provider_generation };
          throw placementFailure(
            'concurrent_update',
            `Update conflict: an inventory of class ${name} already exists. Update it with PUT.`,
          );
        });
        const shown = await showOne(request, name, 201);
        const Location = `${request.baseUrl}${request.url.split('?', 1)[0]}/${name}`;
        return { ...shown, headers: { ...shown.headers, Location } };
      },
    }),
    placement.put(path, {
      policy: rule('update'),
      body: schemas.allInventories,
      handle: async (request) => {
        const { inventories: set, resource_provider_generation: generation } = request.body;
        await write(request, ({ inventories }) => ({
          set,
          generation,
          drop: othersThan(inventories, set),
        }));
        return showAll(request);
      },
    }),
    placement.put(one, {
      policy: rule('update'),
      body: schemas.inventory,
      handle: async (request) => {
        const name = parameter(request, 'name');
        await write(request, ({ inventories }) => {
          if (inventories[name] === undefined)
            throw refused(
              `Unable to update inventory: No inventory of class ${name.slice(0, 255)} found.`,
            );
          return {
            set: { [name]: request.body },
            generation: request.body.resource_provider_generation,
          };
        });
        return showOne(request, name);
      },
    }),
    placement.delete(path, {
      policy: rule('delete'),
      versions: { from: '1.5' },
      handle: async (request) => {
        await write(request, ({ inventories }) => ({ set: {}, drop: Object.keys(inventories) }));
        return noContentReply;
      },
    }),
    placement.delete(one, {
      policy: rule('delete'),
      handle: async (request) => {
        const name = parameter(request, 'name');
        await write(request, ({ id, inventories }) => {
          if (inventories[name] !== undefined) return { set: {}, drop: [name] };
          throw missing(
            `No inventory of class ${name.slice(0, 255)} found for delete: ${id} has none`,
          );
        });
        return noContentReply;
      },
    }),
  ];
}

const othersThan = (inventories: Inventories, set: object) =>
  Object.keys(inventories).filter((name) => !Object.hasOwn(set, name));

export interface InventoryChange {
  readonly set: Readonly<Record<string, Written>>;
  readonly drop?: readonly string[];
  readonly generation?: number | undefined;
}

export interface InventoryWrite extends InventoryChange {
  readonly snapshot: ProviderSnapshot;
  readonly provider: Provider;
  readonly minor: number;
  /** If true, the caller checks the allocations of removed classes. */
  readonly movesAllocations?: boolean;
}

export async function writeInventories(
  core: ComputeCore,
  transaction: Tx,
  writing: InventoryWrite,
) {
  const { provider, set, drop = [], generation } = writing;
  if (generation !== undefined && generation !== provider.generation)
    throw placementFailure(
      'concurrent_update',
      `resource provider generation conflict for provider ${provider.id}: actual: ${provider.generation}, given: ${generation}`,
    );
  const reported = await reportedBy(core, transaction, provider);
  refuseDropping(writing, drop, reported);
  const rows = Object.entries(set).map(([resource_class, written]) => ({
    provider_id: provider.id,
    resource_class,
    values_json: JSON.stringify(valuesOf(writing, resource_class, { written, reported })),
  }));
  const removed = [...drop, ...Object.keys(set)];
  if (removed.length > 0)
    await transaction
      .deleteFrom('compute_inventory')
      .where('provider_id', '=', provider.id)
      .where('resource_class', 'in', removed)
      .execute();
  const kept = rows.filter(({ values_json }) => values_json !== '{}');
  if (kept.length > 0) await transaction.insertInto('compute_inventory').values(kept).execute();
  await bumpGenerations(transaction, [provider.id]);
}

async function reportedBy(core: ComputeCore, transaction: Tx, provider: Provider) {
  if (provider.reported === undefined) return {};
  const row = await transaction
    .selectFrom('compute_host')
    .selectAll()
    .where('id', '=', provider.id)
    .executeTakeFirstOrThrow();
  return reportedInventories(core, row);
}

function refuseDropping(
  { provider, movesAllocations }: InventoryWrite,
  drop: readonly string[],
  reported: Inventories,
): void {
  const own = drop.filter((name) => reported[name] !== undefined);
  if (own.length > 0)
    throw conflicting(
      `The inventory of ${own.join(', ')} is reported by compute host ${provider.name} and cannot be deleted. Raise its reserved amount instead.`,
    );
  const used = drop.filter((name) => (provider.used[name] ?? 0) > 0);
  if (used.length > 0 && movesAllocations !== true)
    throw placementFailure(
      'inventory.inuse',
      `update conflict: Inventory for '${used.join(', ')}' on resource provider '${provider.id}' in use.`,
    );
}

const defaults = {
  reserved: 0,
  min_unit: 1,
  max_unit: 2_147_483_647,
  step_size: 1,
  allocation_ratio: 1,
};

/** The values to store. For a reported class, only the writable fields that differ. */
function valuesOf(
  { snapshot, provider, minor }: InventoryWrite,
  name: string,
  { written, reported }: { readonly written: Written; readonly reported: Inventories },
): Partial<Inventory> {
  if (!snapshot.classes.has(name))
    throw refused(
      `Unknown resource class in inventory for resource provider ${provider.id}: No such resource class ${name}.`,
    );
  const { resource_provider_generation: _, ...values } = written;
  const inventory = reported[name];
  const whole = { ...defaults, total: 1, ...inventory, ...values };
  if (whole.reserved > whole.total || (minor < 26 && whole.reserved === whole.total))
    throw refused(
      `Unable to update inventory for resource provider ${provider.id}: Invalid inventory for '${name}' on resource provider '${provider.id}'. The reserved value is greater than ${minor < 26 ? 'or equal to ' : ''}total.`,
    );
  if (inventory === undefined) return whole;
  for (const field of ['total', 'min_unit', 'max_unit', 'step_size'] as const)
    if (whole[field] !== inventory[field])
      throw conflicting(
        `The ${field} of ${name} is reported by compute host ${provider.name} as ${inventory[field]}. Only reserved and allocation_ratio can be changed.`,
      );
  const { reserved, allocation_ratio } = whole;
  return {
    ...(reserved === inventory.reserved ? {} : { reserved }),
    ...(allocation_ratio === inventory.allocation_ratio ? {} : { allocation_ratio }),
  };
}
