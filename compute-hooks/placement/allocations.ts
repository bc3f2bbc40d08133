/** Placement's `/allocations`, `/reshaper` and `/usages`. */
import type { Route } from '#core/api';
import { findRows } from '#core/state';
import { setAllocations } from '../allocations.ts';
import { type ComputeCaller, parameter, placement, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { missing, refused } from '../failures.ts';
import { isUuid } from '../fields.ts';
import type { AllocationRow } from '../tables.ts';
import { type ConsumerBody, replaceAllocations } from './consumers.ts';
import { placementFailure } from './failures.ts';
import { writeInventories } from './inventories.ts';
import { idOf, noContentReply, providerIn, uncachedReply } from './replies.ts';
import * as schemas from './schemas.ts';
import { readProviders } from './snapshot.ts';

const path = '/allocations/:uuid';

export function allocationRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    placement.get(path, {
      policy: 'placement:allocations:list',
      handle: async (request) => uncachedReply(core, request, await consumerView(core, request)),
    }),
    ...putRoutes(core),
    placement.delete(path, {
      policy: 'placement:allocations:delete',
      handle: async (request) => {
        const id = idOf(parameter(request, 'uuid'));
        await core.change(async (transaction) => {
          const anonymous = { id, projectId: '', userId: '', type: '' };
          if ((await setAllocations(transaction, anonymous, {})) === 0)
            throw missing(`No allocations for consumer '${id.slice(0, 64)}'`);
        });
        return noContentReply;
      },
    }),
    ...manyRoutes(core),
  ];
}

function putRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const { consumers } = schemas;
  const put = (
    from: number,
    until: number | undefined,
    body: (typeof consumers)[0 | 8 | 12 | 28 | 34 | 38],
  ) =>
    placement.put(path, {
      policy: 'placement:allocations:update',
      body,
      versions: { from: `1.${from}`, ...(until === undefined ? {} : { until: `1.${until}` }) },
      handle: async (request) => {
        const id = parameter(request, 'uuid');
        if (!isUuid(id)) throw refused(`Malformed consumer_uuid: ${id.slice(0, 64)}`);
        const spec = { [id]: request.body as ConsumerBody };
        await core.change((transaction) => replaceAllocations(core, transaction, spec));
        return noContentReply;
      },
    });
  return [
    put(0, 7, consumers[0]),
    put(8, 11, consumers[8]),
    put(12, 27, consumers[12]),
    put(28, 33, consumers[28]),
    put(34, 37, consumers[34]),
    put(38, undefined, consumers[38]),
  ];
}

function manyRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const { consumers, consumerMap, reshaperBody } = schemas;
  const post = (
    from: number,
    until: number | undefined,
    consumer: (typeof consumers)[13 | 28 | 34 | 38],
  ) => {
    const range = (first: number) => ({
      versions: { from: `1.${first}`, ...(until === undefined ? {} : { until: `1.${until}` }) },
    });
    const manage = placement.post('/allocations', {
      policy: 'placement:allocations:manage',
      ...range(from),
      body: consumerMap(consumer),
      bodyBytesMax,
      handle: async (request) => {
        const spec = request.body as Readonly<Record<string, ConsumerBody>>;
        await core.change((transaction) => replaceAllocations(core, transaction, spec));
        return noContentReply;
      },
    });
    if (from < 28) return [manage];
    const reshape = placement.post('/reshaper', {
      policy: 'placement:reshaper:reshape',
      ...range(Math.max(from, 30)),
      body: reshaperBody(consumer),
      bodyBytesMax,
      handle: async ({ body, minor }) => {
        await core.change((transaction) => reshapeAll(core, transaction, body as Reshaping, minor));
        return noContentReply;
      },
    });
    return [manage, reshape];
  };
  return [
    ...post(13, 27, consumers[13]),
    ...post(28, 33, consumers[28]),
    ...post(34, 37, consumers[34]),
    ...post(38, undefined, consumers[38]),
  ];
}

/** Thousands of consumers may move at once. */
const bodyBytesMax = 4 * 1024 * 1024;

interface Reshaping {
  readonly inventories: Readonly<
    Record<string, { readonly resource_provider_generation: number; readonly inventories: object }>
  >;
  readonly allocations: Readonly<Record<string, ConsumerBody>>;
}

/** Moves inventory and its allocations atomically, so no allocation is left without inventory. */
async function reshapeAll(core: ComputeCore, transaction: Tx, body: Reshaping, minor: number) {
  const before = await readProviders(core, transaction);
  for (const [id, written] of Object.entries(body.inventories)) {
    if (!before.providers.has(idOf(id)))
      throw placementFailure(
        'resource_provider.not_found',
        `Resource provider ${id} in inventories not found`,
      );
    const provider = providerIn(before, id);
    const set = written.inventories as Record<string, object>;
    await writeInventories(core, transaction, {
      snapshot: before,
      provider,
      minor,
      set,
      movesAllocations: true,
      generation: written.resource_provider_generation,
      drop: Object.keys(provider.inventories).filter((name) => !Object.hasOwn(set, name)),
    });
  }
  await replaceAllocations(core, transaction, body.allocations);
  for (const { id, used, inventories } of (
    await readProviders(core, transaction)
  ).providers.values())
    for (const name of Object.keys(used))
      if (inventories[name] === undefined)
        throw placementFailure(
          'inventory.inuse',
          `update conflict: Inventory for '${name}' on resource provider '${id}' in use.`,
        );
}

export function sumOf(rows: readonly AllocationRow[]): Record<string, number> {
  const sums: Record<string, number> = {};
  for (const { resource_class, amount } of rows)
    sums[resource_class] = (sums[resource_class] ?? 0) + Number(amount);
  return sums;
}

async function consumerView(core: ComputeCore, request: Request) {
  const { minor } = request;
  const rows = await findRows(core.db, 'compute_allocation', {
    consumer_id: idOf(parameter(request, 'uuid')),
  });
  const { providers } = await readProviders(core, core.db);
  const byProvider = [...Map.groupBy(rows, ({ provider_id }) => provider_id)].map(([id, mine]) => [
    id,
    { resources: sumOf(mine), generation: providers.get(id)?.generation ?? 0 },
  ]);
  const [first] = rows;
  return {
    allocations: Object.fromEntries(byProvider),
    ...(first !== undefined && minor >= 12
      ? { project_id: first.project_id, user_id: first.user_id }
      : {}),
    ...(first !== undefined && minor >= 28
      ? { consumer_generation: Number(first.consumer_generation) }
      : {}),
    ...(first !== undefined && minor >= 38 ? { consumer_type: first.consumer_type } : {}),
  };
}
