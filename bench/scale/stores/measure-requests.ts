/** The processor time of a PUT, a GET and a listing page, at keys all over the store. */
import { Failure } from '#common';
import { bodyOf } from '../../bodies.ts';
import { contentOf, nameOf, type StoreSpec } from './dataset.ts';
import { alternate, type MeasuredStore, type MeasurementOptions, timeCold } from './figures.ts';
import { type ObjectName, type RequestSeries, type S3Client, sendRequests } from './s3-requests.ts';

export const concurrency = 16;
export const putBytes = 4096;
export const pageKeys = 1000;
const warmUpRounds = 2;

/** A new key beside a stored one. `serial` comes from `BuiltStore.add`. */
export function newName(side: MeasuredStore, serial: number): ObjectName {
  const { bucket, key } = nameOf(side.store.spec, side.pick());
  return { bucket, key: `${key}.${serial}` };
}

export const verifyStored = (client: S3Client, spec: StoreSpec, number: number): Promise<void> =>
  client.verify(nameOf(spec, number), contentOf(spec, number));

export async function measureRequests(
  sides: readonly MeasuredStore[],
  measuring: MeasurementOptions,
) {
  for (const side of sides) {
    // Background rounds take a fixed share of the time, whatever the requests cost.
    side.store.configure({ replicator: { enabled: false } });
    await side.store.start();
  }
  for (const [kind, seriesOf] of [
    ['get', gets],
    ['list', listings],
    ['put', puts],
  ] as const) {
    measuring.say(`measuring ${kind.toUpperCase()} requests`);
    const rounds = warmUpRounds + measuring.rounds;
    await alternate(sides, { ...measuring, rounds }, async (side, round) => {
      const [{ session }, series] = [side.store, seriesOf(side, measuring.requests)];
      const { cpuS } = await timeCold(side, 'requests', () => sendRequests(session, series));
      if (round >= warmUpRounds) side.record(`${kind}_cpu`, (1000 * cpuS) / series.count);
    });
  }
  for (const { store } of sides) await store.cloud.down();
}

function puts(side: MeasuredStore, count: number): RequestSeries {
  const first = side.store.add(count);
  const send: RequestSeries['send'] = (client, at) => {
    const name = newName(side, first + at);
    return client.put(name, bodyOf(name.key, putBytes));
  };
  return { count, concurrency, send };
}

function gets(side: MeasuredStore, requests: number): RequestSeries {
  const send = (client: S3Client) => verifyStored(client, side.store.spec, side.pick());
  return { count: 2 * requests, concurrency, send };
}

function listings(side: MeasuredStore, requests: number): RequestSeries {
  const { spec } = side.store;
  // Pages start early enough to be full, unless the buckets are smaller than a page.
  const starts = Math.max(1, spec.objects - (pageKeys + 1) * spec.buckets);
  const expected = Math.min(pageKeys, Math.floor(spec.objects / spec.buckets) - 1);
  const send = async (client: S3Client) => {
    const after = nameOf(spec, side.pick() % starts);
    const { length } = await client.list(after, pageKeys);
    if (length >= expected) return;
    const message = `A listing of ${after.bucket} after ${after.key} has ${length} keys instead of ${expected}. Report this as a bug`;
    throw new Failure('corrupt', 'bench-short-listing', message);
  };
  return { count: Math.ceil(requests / 20), concurrency: 2, send };
}
