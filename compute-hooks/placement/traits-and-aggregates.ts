/** A provider's traits and aggregates. Those that a host reports itself cannot be removed. */
import type { Route } from '#core/api';
import { deleteRows, insertRows } from '#core/state';
import { bumpGenerations } from '../allocations.ts';
import { type ComputeCaller, parameter, placement, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { refused } from '../failures.ts';
import { placementFailure } from './failures.ts';
import { idOf, noContentReply, providerIn, providerInPath, uncachedReply } from './replies.ts';
import * as schemas from './schemas.ts';
import { type Provider, type ProviderSnapshot, readProviders } from './snapshot.ts';

const rule = (name: string) => `placement:resource_providers:${name}`;

export function traitAndAggregateRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const traitsOf = async (request: Request) => {
    const { traits, generation } = await providerInPath(core, request);
    return uncachedReply(core, request, {
      traits: [...traits],
      resource_provider_generation: generation,
    });
  };
  const aggregatesOf = async (request: Request) => {
    const { aggregates, generation } = await providerInPath(core, request);
    return uncachedReply(core, request, {
      aggregates: [...aggregates],
      ...(request.minor >= 19 ? { resource_provider_generation: generation } : {}),
    });
  };
  const write = (request: Request, writing: Writing) =>
    core.change((transaction) => replace(core, transaction, request, writing));
  const traits = '/resource_providers/:uuid/traits';
  const aggregates = '/resource_providers/:uuid/aggregates';
  return [
    placement.get(traits, {
      policy: rule('traits:list'),
      versions: { from: '1.6' },
      handle: traitsOf,
    }),
    placement.put(traits, {
      policy: rule('traits:update'),
      versions: { from: '1.6' },
      body: schemas.traits,
      handle: async (request) => {
        const generation = request.body.resource_provider_generation;
        const names = [...new Set(request.body.traits)];
        await write(request, { kind: 'trait', names, generation });
        return traitsOf(request);
      },
    }),
    placement.delete(traits, {
      policy: rule('traits:delete'),
      versions: { from: '1.6' },
      handle: async (request) => {
        await write(request, { kind: 'trait', names: [] });
        return noContentReply;
      },
    }),
    placement.get(aggregates, {
      policy: rule('aggregates:list'),
      versions: { from: '1.1' },
      handle: aggregatesOf,
    }),
    placement.put(aggregates, {
      policy: rule('aggregates:update'),
      versions: { from: '1.1', until: '1.18' },
      body: schemas.oldAggregates,
      handle: async (request) => {
        await write(request, { kind: 'aggregate', names: request.body.map(idOf) });
        return aggregatesOf(request);
      },
    }),
    placement.put(aggregates, {
      policy: rule('aggregates:update'),
      versions: { from: '1.19' },
      body: schemas.aggregates,
      handle: async (request) => {
        const { aggregates: ids, resource_provider_generation: generation } = request.body;
        await write(request, { kind: 'aggregate', names: ids.map(idOf), generation });
        return aggregatesOf(request);
      },
    }),
  ];
}

interface Writing {
  readonly kind: 'trait' | 'aggregate';
  readonly names: readonly string[];
  readonly generation?: number;
}

async function replace(core: ComputeCore, transaction: Tx, request: Request, writing: Writing) {
  const { kind, names, generation } = writing;
  const snapshot = await readProviders(core, transaction);
  const provider = providerIn(snapshot, parameter(request, 'uuid'));
  if (generation !== undefined && generation !== provider.generation)
    throw placementFailure(
      'concurrent_update',
      "Resource provider's generation already changed. Please update the generation and try again.",
    );
  if (kind === 'trait') refuseUnknown(snapshot, names);
  await deleteRows(transaction, 'compute_provider_mark', { provider_id: provider.id, kind });
  const added = names.filter((name) => !ownOf(provider, kind).includes(name));
  if (added.length > 0)
    await insertRows(
      transaction,
      'compute_provider_mark',
      added.map((name) => ({ provider_id: provider.id, kind, name })),
    );
  await bumpGenerations(transaction, [provider.id]);
}

const ownOf = ({ reported }: Provider, kind: Writing['kind']): readonly string[] =>
  (kind === 'trait' ? reported?.traits : reported?.aggregates) ?? [];

function refuseUnknown({ traits }: ProviderSnapshot, names: readonly string[]): void {
  const unknown = names.filter((name) => !traits.has(name));
  if (unknown.length > 0) throw refused(`No such trait ${unknown.join(', ')}`);
}
