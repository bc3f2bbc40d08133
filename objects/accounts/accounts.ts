/** Accounts: an optional metadata row, and container rows under one partition key. */

import type { ListEntry, RowValue, StoredRow } from '#quorum';
import type { CacheReadStart } from '../containers/container-cache.ts';
import { countedOf } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import { noFields } from '../fields.ts';
import { decodeContainer, decodeContainerEntry } from '../rows/container-row.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { listDecoded } from '../rows/list-decoded.ts';
import { accountRef, containerTable } from '../rows/tables.ts';
import type { Account, AccountService, ContainerListEntry } from './account-service.ts';
import { countAccount } from './count-account.ts';
import { RecentAccounts } from './recent-accounts.ts';
import type { RecentUsage } from './recent-usage.ts';

export function createAccounts(context: ObjectContext, recentUsage: RecentUsage): AccountService {
  const get = async (account: string) =>
    decodeAccount(account, await context.tables.get(accountRef(account)));
  const recent = new RecentAccounts(context, get);
  context.invalidations.follow(({ account, container }) => {
    if (container === undefined) recent.forget(account);
  });
  return {
    get,
    peek: (account) => recent.get(account),
    update: async (account, change, options) => {
      recent.forget(account);
      let next: Account | undefined;
      const decide = (present: StoredRow | undefined): RowValue => {
        const old = decodeAccount(account, present);
        next = { ...old, createdUs: old.createdUs ?? context.clock.latestUs(), ...change(old) };
        const { createdUs, metadata, system } = next;
        return jsonRowValue('a', { createdUs, metadata, system });
      };
      await context.tables.update(accountRef(account), decide, options);
      recent.forget(account);
      await context.invalidations.announce({ account });
      return next ?? decodeAccount(account, undefined);
    },
    remove: async (account, mayGo) => {
      await context.tables.update(accountRef(account), (present) =>
        present !== undefined && mayGo(decodeAccount(account, present)) ? 'delete' : 'keep',
      );
      recent.forget(account);
      await context.invalidations.announce({ account });
    },
    usage: (account) => countAccount(context, account),
    recentUsage: (account, container) =>
      recentUsage.of(account, container ? [countedOf(container)] : []),
    countContainers: async (account) => (await context.tables.totals(containerTable, account)).rows,
    listContainers: (account, request) => {
      const { usage = false, ...rest } = request;
      const readStart = context.cache.beginRead();
      const range = { table: containerTable, partition: account, ...rest };
      return listDecoded(context.tables, range, async (entries) => {
        if (!usage) return entries.map(toEntry);
        return await mapBounded(entries, context.settings.usageInFlightMax, (entry) =>
          entryWithUsage(context, { account, readStart }, entry),
        );
      });
    },
  };
}

function decodeAccount(name: string, row: StoredRow | undefined): Account {
  if (row === undefined)
    return { name, createdUs: undefined, metadata: noFields, system: noFields };
  const values = new JsonRow('a', row.meta);
  return {
    name,
    createdUs: values.number('createdUs'),
    metadata: values.fields('metadata'),
    system: values.fields('system'),
  };
}

function toEntry({ row, prefix }: ListEntry): ContainerListEntry {
  return row === undefined ? { prefix } : decodeContainerEntry(row);
}

async function entryWithUsage(
  context: ObjectContext,
  { account, readStart }: { readonly account: string; readonly readStart: CacheReadStart },
  { row, prefix }: ListEntry,
): Promise<ContainerListEntry> {
  if (row === undefined) return { prefix };
  const container = decodeContainer(account, row);
  context.shardMaps.learn(container, readStart);
  const { objects, bytes } = await context.holdings.of(context, container);
  const { name, createdUs, modifiedUs, policy } = container;
  return { name, createdUs, modifiedUs, policy, objects, bytes };
}

/** Maps with bounded concurrency, and keeps the order. */
async function mapBounded<T, R>(
  items: readonly T[],
  inFlightMax: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += inFlightMax)
    results.push(...(await Promise.all(items.slice(at, at + inFlightMax).map(work))));
  return results;
}
