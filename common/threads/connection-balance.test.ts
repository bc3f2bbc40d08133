import { expect, test } from 'vitest';
import { sumOf } from '../amounts.ts';
import { VirtualClock } from '../clock.ts';
import { ConnectionBalance } from './connection-balance.ts';

function processOf(weighted: readonly number[], isBusy: boolean) {
  const [clock, weights] = [new VirtualClock(), Float32Array.from(weighted)];
  const counts = {
    active: new Int32Array(8),
    streaming: new Int32Array(8),
    work: new Float64Array(8),
  };
  const workers = weighted.map(
    (_, self) => new ConnectionBalance({ counts, weights, self, clock, wasBusy: () => isBusy }),
  );
  return { clock, weights, counts, workers };
}

/** 32 clients begin at one worker, send a request every 20 ms, and reconnect when told to. */
async function connectionsAfter(
  seconds: number,
  weighted: number[],
  { at = 0, isBusy = true } = {},
) {
  const { clock, workers } = processOf(weighted, isBusy);
  let clients = Array.from({ length: 32 }, () => ({ at, destroyed: false }));
  let ended = 0;
  for (let step = 0; step < 50 * seconds; step++) {
    ended = step % 50 === 0 ? 0 : ended;
    clients = clients.map((client) => {
      const worker = workers[client.at];
      worker?.begin(client);
      const isLast = worker?.sheds(client);
      worker?.end(client);
      ended += isLast ? 1 : 0;
      const accepting = workers[(step + ended) % workers.length];
      return isLast ? { at: accepting?.choose() ?? 0, destroyed: false } : client;
    });
    await clock.advance(20);
  }
  const held = workers.map((_, self) => clients.filter(({ at }) => at === self).length);
  return { held, endedInLastSecond: ended };
}

test.each([
  [
    [1, 1, 1, 1, 1, 1, 1, 1],
    [4, 4, 4, 4, 4, 4, 4, 4],
  ],
  [
    [0.01, 1, 1, 1, 1],
    [0, 8, 8, 8, 8],
  ],
  [
    [1, 0, 0],
    [32, 0, 0],
  ],
])('busy workers of weights %j settle at %j connections within a second', async (weights, held) => {
  expect(await connectionsAfter(2, weights)).toEqual({ held, endedInLastSecond: 0 });
});

test('a busy worker keeps the only connection', async () => {
  const { clock, workers } = processOf([1, 1, 1, 1], true);
  const [worker, connection] = [workers[1], {}];
  worker?.begin(connection);
  await clock.advance(100);
  expect(worker?.sheds(connection)).toBe(false);
});

test('an idle worker closes no connection', async () => {
  expect((await connectionsAfter(1, [1, 1], { isBusy: false })).held).toEqual([32, 0]);
});

test('a worker without weight closes all connections, even when it is idle', async () => {
  expect((await connectionsAfter(1, [1, 0], { at: 1, isBusy: false })).held).toEqual([32, 0]);
});

test('closed connections are not counted, and long requests count as streams', async () => {
  const {
    clock,
    counts,
    workers: [worker],
  } = processOf([1], true);
  const long = {};
  worker?.begin(long);
  for (let request = 0; request < 50; request++) {
    const brief = { destroyed: true };
    worker?.begin(brief);
    worker?.end(brief);
    await clock.advance(5);
  }
  expect([sumOf(counts.active), sumOf(counts.streaming)]).toEqual([1, 1]);
  worker?.end(long);
  await clock.advance(200);
  expect([sumOf(counts.active), sumOf(counts.streaming)]).toEqual([0, 0]);
});

test('a worker keeps the connections that it accepts up to its share, and passes on the rest', () => {
  const { workers } = processOf([1, 1, 0], true);
  const chosenBy = (worker: number) => workers[worker]?.choose();
  expect([1, 1, 1, 1, 0, 2].map(chosenBy)).toEqual([1, 0, 1, 0, 0, 1]);
});

test('requests and their bytes count as work, and a fast transfer as a stream', async () => {
  const { clock, counts, workers } = processOf([1], true);
  const connection = { bytesRead: 0, bytesWritten: 0 };
  for (const total of [81, 162]) {
    workers[0]?.begin(connection);
    connection.bytesWritten += 10 * 1024 * 1024;
    workers[0]?.end(connection);
    await clock.advance(100);
    expect([sumOf(counts.work), sumOf(counts.streaming)]).toEqual([total, 1]);
  }
});

test('a fast transfer is no stream once its connection has closed', async () => {
  const { clock, counts, workers } = processOf([1], true);
  const connection = { bytesWritten: 10 * 1024 * 1024, destroyed: true };
  workers[0]?.begin(connection);
  workers[0]?.end(connection);
  await clock.advance(200);
  expect([sumOf(counts.active), sumOf(counts.streaming)]).toEqual([0, 0]);
});

test('the last response of a connection counts as load, and only the excess is closed', async () => {
  const { clock, counts, workers } = processOf([1, 1], true);
  const downloads = Array.from({ length: 8 }, () => ({ bytesWritten: 0 }));
  for (const download of downloads) workers[0]?.begin(download);
  let closing = 0;
  for (const download of downloads) {
    await clock.advance(100);
    if (workers[0]?.sheds(download)) closing += 1;
  }
  for (const download of downloads) download.bytesWritten += 10 * 1024 * 1024;
  await clock.advance(100);
  expect([sumOf(counts.work), sumOf(counts.streaming), closing]).toEqual([8 * 81, 8, 4]);
});
