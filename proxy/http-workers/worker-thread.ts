/** A worker: listens where the main thread does, and hands it what is asked. It ends once it is told to leave and nobody is connected. */
import { parentPort, workerData } from 'node:worker_threads';
import { ServerTls, systemClock, systemRandom, TrustedProxies } from '#common';
import { listenHttp } from '../http-server.ts';
import { Forwarder } from './forwarder.ts';
import type { Order, WorkerStart } from './http-worker.ts';

const lookMs = 1_000;

const { port, listeners, settings, pair, proxies }: WorkerStart = workerData;
const forwarder = new Forwarder(port);
const tls = pair === undefined ? undefined : new ServerTls(pair);
let isLeaving = false;

const servers = await Promise.all(
  listeners.map(({ name, address }) =>
    listenHttp(
      {
        clock: systemClock,
        random: systemRandom,
        settings,
        proxies: proxies && new TrustedProxies(proxies),
        log: { info: (facts, text) => forwarder.note(facts, text) },
        handler: forwarder.handler(name),
        refuse: forwarder.refuser(name),
        isLeft: () => isLeaving,
        ...(tls === undefined ? {} : { tls }),
      },
      { ...address, isShared: true },
    ),
  ),
);

async function close(): Promise<void> {
  await Promise.all(servers.map((server) => server.close()));
  // What the last answers had to say still leaves with this turn.
  setImmediate(() => process.exit());
}

async function look(): Promise<void> {
  if (!isLeaving) return;
  const open = await Promise.all(servers.map((server) => server.connections()));
  if (isLeaving && open.every((count) => count === 0)) await close();
  else systemClock.after(lookMs, () => void look());
}

parentPort?.on('message', (order: Order) => {
  if (order.say === 'certificate') tls?.replace(order.pair);
  else if (order.say === 'close') void close();
  else {
    const looks = isLeaving;
    isLeaving = order.say === 'leave';
    if (!looks) void look();
  }
});
parentPort?.postMessage(servers.map((server) => server.port));
