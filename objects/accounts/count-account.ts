/** Counts what an account stores, container by container. */
import { inParallel } from '#common';
import { countHoldings, noHoldings, type PartCounter } from '../containers/container-holdings.ts';
import type { ContainerName } from '../containers/container-name.ts';
import type { Container, Holdings } from '../containers/container-service.ts';
import { countedOf } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import { decodeContainer } from '../rows/container-row.ts';
import { containerTable } from '../rows/tables.ts';
import type { AccountService, AccountUsage, PolicyUsage } from './account-service.ts';

/** Small enough that a page is counted before its cached shard maps expire. */
const pageMax = 1_000;
const nothing: PolicyUsage = { ...noHoldings, containers: 0 };

/** Running sums by storage policy. */
export class UsageSums {
  private readonly policies = new Map<string, PolicyUsage>();

  /** Adds a container's totals, or subtracts them if `sign` is −1. */
  add(policy: string, holdings: Holdings, sign: 1 | -1 = 1): void {
    const sum = plus(this.policies.get(policy) ?? nothing, { ...holdings, containers: 1 }, sign);
    if (sum.containers === 0) this.policies.delete(policy);
    else this.policies.set(policy, sum);
  }

  get usage(): AccountUsage {
    return usageOf(this.policies);
  }
}

export function usageOf(policies: Iterable<readonly [string, PolicyUsage]>): AccountUsage {
  const parts = new Map(policies);
  return {
    ...[...parts.values()].reduce((sum, part) => plus(sum, part, 1), nothing),
    policies: parts,
  };
}

function plus(one: PolicyUsage, other: PolicyUsage, sign: 1 | -1): PolicyUsage {
  return {
    containers: one.containers + sign * other.containers,
    objects: one.objects + sign * other.objects,
    versions: one.versions + sign * other.versions,
    uploads: one.uploads + sign * other.uploads,
    parts: one.parts + sign * other.parts,
    bytes: one.bytes + sign * other.bytes,
  };
}

export async function countAccount(context: ObjectContext, account: string): Promise<AccountUsage> {
  const sums = new UsageSums();
  for await (const containers of containerPages(context, account))
    await addContainers(context, sums, containers);
  return sums.usage;
}

export function addContainers(
  context: ObjectContext,
  sums: UsageSums,
  containers: readonly Container[],
  parts?: PartCounter,
): Promise<void> {
  return inParallel(containers, context.settings.usageInFlightMax, async (container) =>
    sums.add(container.policy, await countHoldings(context, countedOf(container), parts)),
  );
}

export async function* containerPages(
  context: ObjectContext,
  account: string,
): AsyncIterable<readonly Container[]> {
  for (let marker = '', more = true; more;) {
    const page = await listAccount(context, account, { marker, limit: pageMax });
    yield page.containers;
    marker = page.containers.at(-1)?.name ?? marker;
    more = page.more;
  }
}

export async function* containerNames(
  accounts: Pick<AccountService, 'listContainers'>,
  account: string,
  after = '',
): AsyncIterable<ContainerName> {
  for (let marker = after, more = true; more;) {
    const page = await accounts.listContainers(account, { marker, limit: pageMax });
    for (const { name } of page.entries) if (name !== undefined) yield { account, name };
    marker = page.entries.at(-1)?.name ?? marker;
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
