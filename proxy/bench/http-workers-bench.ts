/**
 * What a request costs by each way that it can take: read by the main thread (`main`), by Node's HTTP server there (`node`), by an HTTP worker (`worker`). Each row
 * is asked by all three in turns. Three stores on disk, the load from another process. Prints µs of processor time per request: of the process, of its main thread, of the worker.
 *
 *     node proxy/bench/http-workers-bench.ts FOLDER [METHOD:BYTES:REQUESTS:CONNECTIONS …]
 */
import { fork } from 'node:child_process';
import * as fs from 'node:fs';
import * as net from 'node:net';
import { join } from 'node:path';
import { clusterSettings, createCluster, fixedPlacement } from '#cluster';
import {
  createMetrics,
  defaultsOf,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { createObjectService } from '#objects';
import { createSwiftServer, HttpWorkers, proxySettings, swiftSettings } from '#proxy';
import { openDevice, storageNodeSettings } from '#storage-node';
import { createTestAuthenticator } from '../testing/swift-server.ts';

const host = '127.0.0.1';
const rounds = 3;
const names = 50;

interface Row {
  readonly method: string;
  readonly bytes: number;
  readonly requests: number;
  readonly connections: number;
}

function rowOf(text: string): Row {
  const [method = 'GET', bytes = '4096', requests = '5000', connections = '32'] = text.split(':');
  const [size, count, width] = [bytes, requests, connections].map(Number);
  return { method, bytes: size ?? 0, requests: count ?? 0, connections: width ?? 0 };
}

/** Sends the requests of a row, each connection one after the other. */
async function load(port: number, { method, bytes, requests, connections }: Row): Promise<void> {
  const body = method === 'PUT' ? Buffer.alloc(bytes, 7) : Buffer.alloc(0);
  let left = requests;
  const next = (): Buffer | undefined => {
    if (left === 0) return undefined;
    left -= 1;
    const head = [
      `${method} /v1/AUTH_id-demo/bench/${bytes}-${left % names} HTTP/1.1`,
      ...['Host: x', 'X-Auth-Token: token-alice', `Content-Length: ${body.length}`, '', ''],
    ];
    return Buffer.concat([Buffer.from(head.join('\r\n')), body]);
  };
  const lane = () =>
    new Promise<void>((resolve, reject) => {
      const socket = net.connect({ port, host, noDelay: true });
      let got = 0;
      let wanted: number | undefined;
      const send = () => {
        const request = next();
        if (request === undefined) socket.end(() => resolve());
        else socket.write(request);
      };
      socket.on('connect', send);
      socket.on('error', reject);
      socket.on('data', (data) => {
        if (wanted === undefined) {
          const head = data.toString('latin1', 0, 2_000);
          if (!head.startsWith('HTTP/1.1 20')) reject(new Error(head));
          const length = /content-length: (\d+)/i.exec(head)?.[1];
          wanted = head.indexOf('\r\n\r\n') + 4 + Number(length ?? 0);
        }
        got += data.length;
        if (got < wanted) return;
        got = 0;
        wanted = undefined;
        send();
      });
    });
  await Promise.all(Array.from({ length: connections }, lane));
}

const threads = '/proc/self/task';

function threadUs(thread: string | undefined): number {
  const [ns] = fs.readFileSync(join(threads, thread ?? '', 'schedstat'), 'utf8').split(' ');
  return Number(ns) / 1000;
}

async function serve(folder: string, rows: readonly Row[]): Promise<void> {
  const shared = {
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    metrics: createMetrics(),
  };
  const ids = [0, 1, 2];
  const opened = ids.map(async (id) => {
    const parts = { disk: systemDisk, settings: defaultsOf(storageNodeSettings), ...shared };
    return [id, await openDevice({ folder: join(folder, `d${id}`), ...parts })] as const;
  });
  const cluster = createCluster({
    ...shared,
    ring: fixedPlacement(ids),
    devices: new Map(await Promise.all(opened)),
    salt: systemRandom.bytes(16),
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
  });
  const settings = defaultsOf(proxySettings);
  const objects = createObjectService({ ...shared, ...cluster, settings, soleCoordinator: true });
  const workers = new HttpWorkers({ settings, ...shared });
  const address = { host, port: 0 };
  const listener = {
    ...shared,
    settings,
    objects,
    address,
    swift: defaultsOf(swiftSettings),
    authenticator: createTestAuthenticator(),
  };
  // One that has workers sends its own clients away.
  const server = await createSwiftServer(listener);
  const byNode = await createSwiftServer({ ...listener, isNodeOnly: true });
  await createSwiftServer({ ...listener, workers });
  const known = new Set(fs.readdirSync(threads));
  const worker = await workers.start([{ name: 'swift', address }]);
  const [thread] = fs
    .readdirSync(threads)
    .filter((one) => !known.has(one))
    .sort((one, other) => threadUs(other) - threadUs(one));
  const headers = { 'X-Auth-Token': 'token-alice' };
  const container = `http://${host}:${worker.ports[0]}/v1/AUTH_id-demo/bench`;
  await fetch(container, { method: 'PUT', headers });
  console.log('row                      through  process    main   worker');
  for (let round = 0; round < rounds; round++)
    for (const row of rows)
      for (const [way, port] of [
        ['main', server.port],
        ['node', byNode.port],
        ['worker', worker.ports[0]],
      ] as const) {
        const [all, main, own] = [process.cpuUsage(), process.threadCpuUsage(), threadUs(thread)];
        const loading = fork(import.meta.filename, ['load', String(port), JSON.stringify(row)]);
        await new Promise((resolve) => loading.once('exit', resolve));
        const [allUs, mainUs] = [process.cpuUsage(all), process.threadCpuUsage(main)].map(
          ({ user, system }) => user + system,
        );
        const cells = [allUs ?? 0, mainUs ?? 0, threadUs(thread) - own].map((us) =>
          Math.round(us / row.requests)
            .toString()
            .padStart(7),
        );
        const name = `${row.method} ${row.bytes} ×${row.connections}`;
        console.log(`${name.padEnd(24)} ${way.padEnd(7)} ${cells.join(' ')}`);
      }
}

const [first = '', ...rest] = process.argv.slice(2);
if (first === 'load') await load(Number(rest[0]), JSON.parse(rest[1] ?? ''));
else {
  const texts =
    rest.length > 0 ? rest : ['PUT:4096', 'GET:4096', 'PUT:1048576:200:8', 'GET:1048576:500:8'];
  const folder = fs.mkdtempSync(join(first, 'http-workers-bench-'));
  await serve(folder, texts.map(rowOf));
  fs.rmSync(folder, { recursive: true });
}
process.exit();
