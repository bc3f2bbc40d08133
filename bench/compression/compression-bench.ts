/** Measures each kind of data on all stores, and then what compression costs other requests. */
import { randomBytes } from 'node:crypto';
import { bodyOf, seededUnitRandom } from '../bodies.ts';
import type { Reporting } from '../cluster/cluster-bench.ts';
import { median } from '../compare.ts';
import { bytesOnDisk, costOf } from '../processes.ts';
import {
  type CompressionOptions,
  type CompressionRow,
  randomSizesKib,
  rowNames,
} from './compression-options.ts';
import { type Corpus, corporaOf, jsonLogs } from './corpora.ts';
import { type Store, startStores } from './stores.ts';

const MiB = 1024 * 1024;
const bucket = 'compression';
const rangeBytes = 4096;
const rangesOfRound = 200;
/** For the compiler, and for the files that a new store allocates ahead. */
const warmUp = { mib: 32, rounds: 4 };

export async function benchCompression(
  options: CompressionOptions,
  { signal, log }: Reporting,
): Promise<CompressionRow[]> {
  const corpora = corporaOf(options.mib * MiB, options.files);
  await using running = new AsyncDisposableStack();
  const stores = await startStores(options, running);
  const own = stores.filter(({ name }) => name !== 'Garage');
  const warmUpBytes = Math.min(warmUp.mib, options.mib) * MiB;
  const warming = [
    { name: 'warm logs', bytes: jsonLogs(warmUpBytes, 2) },
    { name: 'warm random', bytes: randomBytes(warmUpBytes) },
  ];
  for (const { client } of stores) await client.createBucket(bucket);
  const rows: CompressionRow[] = [];
  for (const corpus of [...warming, ...corpora]) {
    log(corpus.name);
    for (const store of stores) {
      signal.throwIfAborted();
      const measured = await measureCorpus(store, corpus);
      if (!warming.includes(corpus)) rows.push(...measured);
    }
  }
  const inTurns = async (name: string, round: (store: Store, at: number) => Promise<number>) => {
    log(name);
    const turns = own.map((store) => ({ store, costs: [] as number[] }));
    for (let at = -warmUp.rounds; at < options.rounds; at++)
      for (const { store, costs } of at % 2 === 0 ? turns : turns.toReversed()) {
        signal.throwIfAborted();
        const cost = await round(store, at);
        if (at >= 0) costs.push(cost);
      }
    for (const { store, costs } of turns)
      rows.push({ name, store: store.name, value: median(costs) ?? 0 });
  };
  const [[warm], [logs]] = [warming, corpora];
  if (warm === undefined || logs === undefined) return rows;
  await inTurns(rowNames.range('cached'), (store, at) =>
    readRanges(store, warm, rangesOfRound, at),
  );
  for (const store of own) {
    const value = await readRanges(store, logs, options.mib, 1);
    rows.push({ name: rowNames.range('read'), store: store.name, value });
  }
  for (const kib of randomSizesKib)
    await inTurns(rowNames.random(kib), (store, at) => uploadRandom(store, kib * 1024, at));
  return rows;
}

/** The store's processor time in milliseconds, divided by `count`. */
const costEach = async (store: Store, count: number, work: () => Promise<void>): Promise<number> =>
  (await costOf(store.pids(), work)) / count;

const objectOf = ({ name, bytes }: Corpus, at: number) => ({
  name: { bucket, key: `${name.replace(/\W/g, '-')}-${at}` },
  body: bytes.subarray(at * MiB, (at + 1) * MiB),
});

async function measureCorpus(store: Store, corpus: Corpus): Promise<CompressionRow[]> {
  const { client, folder } = store;
  const mib = corpus.bytes.length / MiB;
  const objects = Array.from({ length: Math.ceil(mib) }, (_, at) => objectOf(corpus, at));
  const bytesBefore = bytesOnDisk(folder) ?? 0;
  const upload = await costEach(store, mib, async () => {
    for (const { name, body } of objects) await client.put(name, body);
  });
  const space = ((bytesOnDisk(folder) ?? 0) - bytesBefore) / corpus.bytes.length;
  const download = await costEach(store, mib, async () => {
    for (const { name, body } of objects) await client.verify(name, body);
  });
  return [
    { name: rowNames.space(corpus.name), store: store.name, value: space },
    { name: rowNames.upload(corpus.name), store: store.name, value: upload },
    { name: rowNames.download(corpus.name), store: store.name, value: download },
  ];
}

/** The objects take turns, so that a count of at most their number finds no index in the cache. */
function readRanges(store: Store, corpus: Corpus, count: number, round: number): Promise<number> {
  const random = seededUnitRandom(1000 + round);
  return costEach(store, count, async () => {
    for (let at = 0; at < count; at++) {
      const { name, body } = objectOf(corpus, at % (corpus.bytes.length / MiB));
      const offset = Math.floor(random() * (MiB - rangeBytes));
      await store.client.verify(name, body.subarray(offset, offset + rangeBytes), offset);
    }
  });
}

function uploadRandom(store: Store, bytes: number, round: number): Promise<number> {
  const count = Math.min(100, (24 * MiB) / bytes);
  return costEach(store, count, async () => {
    for (let at = 0; at < count; at++) {
      const key = `random-${bytes}-${round}-${at}`;
      await store.client.put({ bucket, key }, bodyOf(key, bytes));
    }
  });
}
