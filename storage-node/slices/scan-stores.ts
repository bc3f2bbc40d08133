/** Merges a device scan over all stores. Cursors into store 0 keep the single-store form. */

import { assert, compareUtf8 } from '#common';
import {
  type DeviceScanReply,
  type DeviceScanRequest,
  type DeviceService,
  digestBytes,
  emptyDeviceScan,
  type Fence,
  type PartitionName,
  type Quarantined,
} from '#wire';
import { checkDeviceScan, type RequestOf } from '../device-scan.ts';
import { addLanes } from '../digest.ts';
import { feedStartOf } from '../index/change-feed.ts';
import { partitionPrefix } from '../index/keys.ts';

/** By ascending number. */
type Stores = ReadonlyMap<number, DeviceService>;

interface Device {
  readonly stores: Stores;
  ofRow(name: PartitionName): DeviceService;
}

export async function scanStores(
  { stores, ofRow }: Device,
  request: DeviceScanRequest,
): Promise<DeviceScanReply> {
  checkDeviceScan(request);
  const all = () => Promise.all([...stores.values()].map((store) => store.survey(request)));
  switch (request.what) {
    case 'digests':
      if (request.within !== undefined) return await ofRow(request.within).survey(request);
      return (await all()).reduce(addDigests);
    case 'versions':
      return await ofRow(request.of).survey(request);
    case 'partitions':
      return mergePartitions(await all(), request.limit);
    case 'fences':
      return mergeFences(await all(), request.limit);
    case 'quarantined':
      return await listQuarantined(stores, request);
    case 'scrub':
      return await scrub(stores, request);
    case 'feed':
      return await readFeeds(stores, request);
    case 'forget': {
      const groups = Map.groupBy(request.rows, ({ key }) => ofRow(key));
      const replies = await Promise.all(
        [...groups].map(([store, rows]) => store.survey({ what: 'forget', rows })),
      );
      return {
        ...emptyDeviceScan,
        records: replies.reduce((sum, { records }) => sum + records, 0),
      };
    }
    case 'refilled':
    case 'rebuilt':
    case 'feed-stop':
      await all();
      return emptyDeviceScan;
  }
}

function addDigests(sum: DeviceScanReply, { digests }: DeviceScanReply): DeviceScanReply {
  for (let at = 0; at < digests.length; at += digestBytes) {
    const lanes = { low: digests.readUInt32LE(at), high: digests.readUInt32LE(at + 4) };
    addLanes(sum.digests, at, lanes);
  }
  return sum;
}

function mergePartitions(replies: readonly DeviceScanReply[], limit: number): DeviceScanReply {
  const page = replies
    .flatMap(({ partitions }) => partitions)
    .map((one) => ({ one, name: partitionPrefix(one.table, one.partition, one.hash) }))
    .sort((a, b) => compareUtf8(a.name, b.name))
    .slice(0, limit);
  const next = page.length === limit ? page.at(-1)?.name : undefined;
  return { ...emptyDeviceScan, partitions: page.map(({ one }) => one), next };
}

/** Each store raises `rows-forgotten` independently, so a scope's epochs can differ. */
function mergeFences(replies: readonly DeviceScanReply[], limit: number): DeviceScanReply {
  const highest = new Map<string, Fence>();
  for (const fence of replies.flatMap(({ fences }) => fences))
    if (fence.epoch > (highest.get(fence.scope)?.epoch ?? -1)) highest.set(fence.scope, fence);
  const fences = [...highest.values()]
    .sort((a, b) => compareUtf8(a.scope, b.scope))
    .slice(0, limit);
  return {
    ...emptyDeviceScan,
    fences,
    next: fences.length === limit ? fences.at(-1)?.scope : undefined,
  };
}

const cursorIn = (store: number, after = ''): string =>
  store === 0 ? after : `@${store}:${after}`;

function parseCursor(cursor = ''): { readonly store: number; readonly after: string } {
  const [prefix = '', store = '0'] = /^@(\d+):/.exec(cursor) ?? [];
  return { store: Number(store), after: cursor.slice(prefix.length) };
}

function remaining(stores: Stores, cursor: string | undefined) {
  const { store: current, after } = parseCursor(cursor);
  return [...stores]
    .filter(([number]) => number >= current)
    .map(([number, store]) => ({
      number,
      store,
      from: number === current && after !== '' ? { after } : {},
    }));
}

async function listQuarantined(
  stores: Stores,
  { what, after, limit }: RequestOf<'quarantined'>,
): Promise<DeviceScanReply> {
  const quarantined: Quarantined[] = [];
  for (const { number, store, from } of remaining(stores, after)) {
    const page = await store.survey({ what, limit: limit - quarantined.length, ...from });
    quarantined.push(...page.quarantined);
    if (page.next !== undefined)
      return { ...emptyDeviceScan, quarantined, next: cursorIn(number, page.next) };
  }
  return { ...emptyDeviceScan, quarantined };
}

async function scrub(
  stores: Stores,
  { what, after, bytesMax }: RequestOf<'scrub'>,
): Promise<DeviceScanReply> {
  const [current, following] = remaining(stores, after);
  if (current === undefined) return emptyDeviceScan;
  const step = await current.store.survey({ what, bytesMax, ...current.from });
  if (step.next !== undefined) return { ...step, next: cursorIn(current.number, step.next) };
  return { ...step, next: following && cursorIn(following.number) };
}

/** Shares the page fairly among the stores. A row's changes are in one store, so stay ordered. */
async function readFeeds(stores: Stores, request: RequestOf<'feed'>): Promise<DeviceScanReply> {
  const partsOf = (cursor: string) =>
    new Map(cursor.split('|').map((part) => [parseCursor(part).store, parseCursor(part).after]));
  const [afters, trims] = [partsOf(request.after), partsOf(request.trim)];
  // For a store that was created after the cursor.
  const fromStart = feedStartOf(afters.get(0) ?? '');
  const share = Math.floor(request.limit / stores.size);
  const feeds = await Promise.all(
    [...stores].map(async ([number, store]) => {
      const read = async (after: string, limit: number) => {
        const { feed } = await store.survey({
          ...request,
          after,
          trim: trims.get(number) ?? '',
          limit,
        });
        assert(feed !== undefined, 'a store answers a read of its feed with a page');
        return feed;
      };
      return { number, read, page: await read(afters.get(number) ?? fromStart, share) };
    }),
  );
  let changes = feeds.flatMap(({ page }) => page.changes);
  for (const feed of feeds) {
    if (!feed.page.more || changes.length === request.limit) continue;
    const next = await feed.read(feed.page.cursor, request.limit - changes.length);
    changes = changes.concat(next.changes);
    feed.page = { ...next, hasGap: feed.page.hasGap || next.hasGap };
  }
  const cursor = feeds.map(({ number, page }) => cursorIn(number, page.cursor)).join('|');
  const more = feeds.some(({ page }) => page.more);
  const hasGap = feeds.some(({ page }) => page.hasGap);
  return { ...emptyDeviceScan, feed: { changes, cursor, more, hasGap } };
}
