/** Counts the objects of an account, container by container. */
import type { PartitionTotals } from '#cluster';
import { inParallel } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { decodeContainer } from '../rows/container-row.ts';
import { containerTable, objectTable } from '../rows/tables.ts';
import type { AccountUsage, PolicyUsage } from './account-service.ts';

/** Small enough that a page is counted before its cached shard maps expire. */
const pageMax = 1_000;
const nothing: PolicyUsage = { containers: 0, objects: 0, bytes: 0 };

/** Running sums by storage policy. */
export class UsageSums {
  private readonly policies = new Map<string, PolicyUsage>();

  /** Adds a container's totals, or subtracts them if `sign` is −1. */
  add(policy: string, { rows, bytes }: PartitionTotals, sign: 1 | -1 = 1): void {
    const change = { containers: sign, objects: sign * rows, bytes: sign * bytes };
    const sum = plus(this.policies.get(policy) ?? nothing, change);
    if (sum.containers === 0) this.policies.delete(policy);
    else this.policies.set(policy, sum);
  }

  get usage(): AccountUsage {
    return usageOf(this.policies);
  }
}

export function usageOf(policies: Iterable<readonly [string, PolicyUsage]>): AccountUsage {
  const parts = new Map(policies);
  return { ...[...parts.values()].reduce(plus, nothing), policies: parts };
}

function plus(one: PolicyUsage, other: PolicyUsage): PolicyUsage {
  return {
    containers: one.containers + other.containers,
    objects: one.objects + other.objects,
    bytes: one.bytes + other.bytes,
  };
}

export async function countAccount(context: ObjectContext, account: string): Promise<AccountUsage> {
  const sums = new UsageSums();
  for await (const containers of containerPages(context, account))
    await addContainers(context, sums, containers);
  return sums.usage;
}

export function addContainers(
  { tables, settings }: ObjectContext,
  sums: UsageSums,
  containers: readonly Container[],
): Promise<void> {
  return inParallel(containers, settings.usageInFlightMax, async ({ id, policy }) =>
    sums.add(policy, await tables.totals(objectTable, id)),
  );
}

export async function* containerPages(
  context: ObjectContext,
  account: string,
): AsyncIterable<readonly Container[]> {
  for (let marker = '', more = true; more; ) {
    const page = await listAccount(context, account, { marker, limit: pageMax });
    yield page.containers;
    marker = page.containers.at(-1)?.name ?? marker;
    more = page.more;
  }
}

/** Also caches each container's shard map, which saves `totals` a lookup. */
export async function listAccount(
  { cache, tables, shardMaps }: ObjectContext,
  account: string,
  range: { readonly marker?: string; readonly limit: number },
): Promise<{ readonly containers: readonly Container[]; readonly more: boolean }> {
  const readStart = cache.beginRead();
  const page = await tables.list({ table: containerTable, partition: account, ...range });
  const containers = page.entries.flatMap(({ row }) => (row ? decodeContainer(account, row) : []));
  for (const container of containers) shardMaps.learn(container, readStart);
  return { containers, more: page.more };
}
