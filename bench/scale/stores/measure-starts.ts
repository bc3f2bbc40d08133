/** The time from `up` until an object is served, after a clean stop and after `kill -9`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isFailure, pollUntil, systemClock, systemCodeOf } from '#common';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { bodyOf } from '../../bodies.ts';
import type { S3Session } from '../../session.ts';
import { alternate, type MeasuredStore, type MeasurementOptions } from './figures.ts';
import { concurrency, newName, putBytes, verifyStored } from './measure-requests.ts';
import { evict } from './page-cache.ts';
import { type ObjectName, S3Client, sendRequests } from './s3-requests.ts';

const pollEveryMs = 10;
/** Above the limit for inline bodies. */
const blobBytes = 128 * 1024;

export async function measureStarts(
  sides: readonly MeasuredStore[],
  measuring: MeasurementOptions,
) {
  for (const side of sides) {
    side.store.configure();
    await side.store.start();
    await side.store.cloud.down();
  }
  await alternate(sides, measuring, async (side, round) => {
    const { session } = side.store;
    measuring.say(`measuring starts with ${side.store.label}, round ${round + 1}`);
    side.record('start_after_stop', await timeStart(side, session));
    const acknowledged = await killUnderWrites(side, session, Math.ceil(measuring.requests / 4));
    side.record('start_after_kill', await timeStart(side, session));
    await side.watch('start', () =>
      sendRequests(session, {
        count: acknowledged.length,
        concurrency,
        send: async (client, at) => {
          const write = acknowledged[at];
          if (write !== undefined) await client.verify(write.name, write.body);
        },
      }),
    );
    if (round === measuring.rounds - 1)
      await side.watch('start', () => untilRecovered(side, measuring));
    await side.store.cloud.down();
  });
}

async function timeStart(side: MeasuredStore, session: S3Session): Promise<number> {
  await evict(side.store);
  return side.watch('start', async () => {
    const startedMs = performance.now();
    let isStarting = true;
    const started = side.store.start().finally(() => {
      isStarting = false;
    });
    const served = untilServed(side, session, () => isStarting);
    // Both must settle before a failure of either stops the cloud.
    await Promise.allSettled([started, served]);
    await started;
    return ((await served) - startedMs) / 1000;
  });
}

/** Returns the time of the first answer. Once `up` has returned, the request must succeed. */
async function untilServed(side: MeasuredStore, session: S3Session, isStarting: () => boolean) {
  const number = side.pick();
  for (;;) {
    const [client, mayFail] = [new S3Client(session), isStarting()];
    try {
      await verifyStored(client, side.store.spec, number);
      return performance.now();
    } catch (error) {
      if (!mayFail || !isOutage(error)) throw error;
    } finally {
      client.close();
    }
    await sleep(pollEveryMs);
  }
}

/** The checks that follow a crash count for the peaks, and must not be left for the next run. */
async function untilRecovered({ store }: MeasuredStore, { say, signal }: MeasurementOptions) {
  let polls = 0;
  await pollUntil({ clock: systemClock, everyMs: 1000, limitMs: Infinity }, async () => {
    signal.throwIfAborted();
    const { jobs } = await call(dataFolder(store.cloud.data), 'status');
    if (!jobs.some(({ name, state }) => name === 'recovery' && state !== 'idle')) return true;
    if (++polls % 10 === 0) say(`waiting for the recovery of ${store.label}`);
    return false;
  });
}

const isOutage = (error: unknown): boolean =>
  isFailure(error, 'busy') ||
  isFailure(error, 'unreachable') ||
  ['ECONNREFUSED', 'ECONNRESET', 'EPIPE'].includes(systemCodeOf(error) ?? '');

/** Kills the cloud after `count` PUTs, with more in flight. A tenth write blob files. */
async function killUnderWrites(side: MeasuredStore, session: S3Session, count: number) {
  const acknowledged: { name: ObjectName; body: Buffer }[] = [];
  const first = side.store.add(count + concurrency);
  let killed: Promise<void> | undefined;
  await sendRequests(session, {
    count: count + concurrency,
    concurrency,
    send: async (client, at) => {
      const name = newName(side, first + at);
      const body = bodyOf(name.key, at % 10 === 0 ? blobBytes : putBytes);
      try {
        await client.put(name, body);
      } catch (error) {
        if (killed !== undefined && isOutage(error)) return;
        throw error;
      }
      if (acknowledged.push({ name, body }) === count) killed = side.store.cloud.kill();
    },
  });
  await killed;
  return acknowledged;
}
