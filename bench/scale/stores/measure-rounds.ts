/** Measures one unpaced round of garbage collection, repair or scrub, with no other job. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';
import { dataFolder } from '#membership/folder/data-folder';
import { replicatorSettings } from '#replicator/settings';
import { call } from '#server/operator/client';
import { storageNodeSettings } from '#storage-node/settings';
import type { BenchRun } from './built-store.ts';
import { orphansOf } from './dataset.ts';
import { type Job, type MeasuredStore, type MeasurementOptions, timeCold } from './figures.ts';
import { evict } from './page-cache.ts';

/** In a longer round, compilation and noise no longer matter. */
const shortRoundS = 20;
/** Per replica of an object: a tenth of a blob, and a log record. */
const scrubbedBytesMin = 550;

export const jobNames: Readonly<Record<Job, string>> = {
  garbage: 'garbage collection',
  repair: 'repair',
  scrub: 'scrub',
};

/** The first round warms up the compiler, unless it is long. Short rounds are repeated. */
export async function measureRounds(side: MeasuredStore, job: Job, measuring: MeasurementOptions) {
  const { store } = side;
  // Without its cursors, a job starts from the beginning.
  fs.rmSync(join(store.cloud.data, 'replicator'), { recursive: true, force: true });
  store.configure({
    storage: withoutPauses(storageNodeSettings),
    replicator: { ...withoutPauses(replicatorSettings), enabled: false, settleMs: 0 },
  });
  await store.start();
  let measuredS = 0;
  for (let round = 0; round <= measuring.rounds && measuredS < shortRoundS; round++) {
    measuring.say(`measuring ${jobNames[job]} with ${store.label}, round ${round + 1}`);
    // No other job reads blob files.
    if (job === 'scrub') await evict(store, { blobs: true });
    const { cpuS, elapsedS } = await timeCold(side, job, () => runRound(side, job, measuring));
    // The first repair may also copy the writes that an earlier run interrupted.
    if (round === 0 && (elapsedS < shortRoundS || (job === 'repair' && store.added > 0))) continue;
    side.record(`${job}_cpu`, cpuS);
    side.record(`${job}_elapsed`, elapsedS);
    measuredS += elapsedS;
  }
  await store.cloud.down();
}

const withoutPauses = (declared: object): object =>
  Object.fromEntries(
    Object.keys(declared).flatMap((name) => (/restRatio$/i.test(name) ? [[name, 0]] : [])),
  );

/** A round that has skipped part of the store would look cheap, so its outcome is checked. */
async function runRound({ store }: MeasuredStore, job: Job, { signal }: BenchRun): Promise<void> {
  signal.throwIfAborted();
  // The call can be canceled only by killing the server.
  const kill = () => void store.cloud.kill();
  signal.addEventListener('abort', kill);
  const round = await call(dataFolder(store.cloud.data), 'replicator-round', { job }).finally(
    () => {
      signal.removeEventListener('abort', kill);
      signal.throwIfAborted();
    },
  );
  const { objects, replicas } = store.spec;
  const isWhole =
    (job !== 'garbage' || round.unreferencedBlobs >= orphansOf(store.spec)) &&
    (job !== 'scrub' || round.scrubbedBytes >= objects * replicas * scrubbedBytesMin);
  if (isWhole && round.isComplete && round.corruptRecords === 0) return;
  const message = `A round of ${jobNames[job]} skipped part of ${store.folder}, or found corrupt records: ${JSON.stringify(round)}. Report this as a bug`;
  throw new Failure('corrupt', 'bench-round', message);
}
