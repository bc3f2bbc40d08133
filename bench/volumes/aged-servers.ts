/** The NBD servers of the aging benchmark, which it starts itself, and their counters. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import { readProcessFile } from '#common/system/processes';
import {
  bytesOnDisk,
  readProcesses,
  runProgram,
  withDescendants,
  writtenBytesOf,
} from '../processes.ts';
import {
  memberPids,
  pileus,
  portsEach,
  startMembers,
  stopMembers,
} from '../scale/local-members.ts';

export interface AgedServer {
  readonly name: string;
  readonly replicas: number;
  /** Where its data is. */
  readonly folder: string;
  pids(): number[];
  /** Returns the URI of a new volume. */
  create(name: string, sizeBytes: number): Promise<string>;
  /** Resolves when the server has finished its work on the volumes, which have no clients. */
  idle(): Promise<void>;
  /** Of all replicas, without the deleted files that devices keep for reuse. */
  usedBytes(): Promise<number>;
  stop(): Promise<void>;
}

export interface PileusServer extends AgedServer {
  /** The first member's data folder. */
  readonly data: string;
  start(): Promise<void>;
}

export interface Counters {
  readonly cpuS: number;
  readonly readCalls: number;
  readonly writtenBytes: number;
}

const mib = 2 ** 20;
const segmentBytes = 8 * mib;
const metricsOffset = 9;
const polling = { clock: systemClock, everyMs: 500, limitMs: Infinity };

/** The read cache and the buffers that serve reads are an eighth of the volume together. */
function gatewaySettingsFor(spanBytes: number): object {
  const memoryBytes = Math.min(spanBytes / 8, 448 * mib);
  const segmentBuffersKept = Math.floor(memoryBytes / 4 / segmentBytes);
  return {
    cacheBytes: memoryBytes - segmentBuffersKept * segmentBytes,
    segmentBuffersKept,
    segmentBuffersMax: 16,
    // fio stands for a guest on the member's own machine, which gets write-back.
    writeThrough: 'never',
  };
}

export function pileusServer(
  folder: string,
  setup: { readonly members: number; readonly portBase: number; readonly spanBytes: number },
): PileusServer {
  const first = join(folder, 'm1');
  const others = Array.from({ length: setup.members - 1 }, (_, at) => join(folder, `m${at + 2}`));
  const show = async (name: string) =>
    JSON.parse(await pileus(first, 'volume', 'show', name, '--json'));
  return {
    name: setup.members === 1 ? 'Pileus' : `Pileus, ${setup.members} members`,
    replicas: 3,
    folder,
    data: first,
    async start() {
      fs.mkdirSync(folder);
      const gateway = gatewaySettingsFor(setup.spanBytes);
      await startMembers([first, ...others], setup.portBase, { gateway, cloud: { replicas: 3 } });
    },
    pids: () => memberPids([first, ...others]),
    async create(name, sizeBytes) {
      await pileus(first, 'volume', 'create', name, '--size', `${sizeBytes / mib}MiB`);
      return (await show(name)).nbd_unix;
    },
    async idle() {
      const isMarker = (name: string) => name.startsWith('open-');
      await pollUntil(polling, () => !fs.readdirSync(join(first, 'gateway')).some(isMarker));
    },
    async usedBytes() {
      const members = [first, ...others].map((data, at) =>
        deviceBytesOf(data, setup.portBase + portsEach * at),
      );
      return (await Promise.all(members)).reduce((sum, bytes) => sum + bytes, 0);
    },
    stop: () => stopMembers([first, ...others]),
  };
}

async function deviceBytesOf(data: string, portBase: number): Promise<number> {
  const token = fs.readFileSync(join(data, 'secrets', 'metrics-token'), 'utf8').trim();
  const url = `http://127.0.0.1:${portBase + metricsOffset}/metrics`;
  const text = await (await fetch(url, { headers: { authorization: `Bearer ${token}` } })).text();
  let bytes = 0;
  for (const [, kind, value] of text.matchAll(/^pileus_device_(used|dead)_bytes\S* (\S+)$/gm))
    bytes += kind === 'used' ? Number(value) : -Number(value);
  return bytes;
}

export function qcow2Server(folder: string): AgedServer {
  const running: { readonly pid: number; end(): Promise<unknown> }[] = [];
  fs.mkdirSync(folder);
  return {
    name: 'qemu-nbd, qcow2',
    replicas: 1,
    folder,
    pids: () => running.map(({ pid }) => pid),
    async create(name, sizeBytes) {
      const [image, socket] = [join(folder, `${name}.qcow2`), join(folder, `${name}.sock`)];
      await runProgram(['qemu-img', 'create', '-f', 'qcow2', image, `${sizeBytes}`]);
      const words = ['--persistent', '--format=qcow2', `--socket=${socket}`, image];
      const child = spawn('qemu-nbd', words, { stdio: 'ignore' });
      await once(child, 'spawn');
      const exited = once(child, 'exit');
      running.push({ pid: child.pid ?? 0, end: () => Promise.all([child.kill(), exited]) });
      await pollUntil({ ...polling, everyMs: 50, limitMs: 30_000 }, () => fs.existsSync(socket));
      return `nbd+unix:///?socket=${socket}`;
    },
    idle: async () => {},
    usedBytes: async () => bytesOnDisk(folder) ?? 0,
    async stop() {
      await Promise.all(running.splice(0).map((one) => one.end()));
    },
  };
}

/** Returns a function that reports what the server's processes have used since this call. */
export function countFrom(server: AgedServer): () => Counters {
  const before = countersOf(server);
  return () => {
    const now = countersOf(server);
    return {
      cpuS: now.cpuS - before.cpuS,
      readCalls: now.readCalls - before.readCalls,
      writtenBytes: now.writtenBytes - before.writtenBytes,
    };
  };
}

function countersOf(server: AgedServer): Counters {
  const processes = readProcesses();
  let [cpuS, readCalls, writtenBytes] = [0, 0, 0];
  for (const pid of withDescendants(processes, server.pids())) {
    const io = readProcessFile(pid, 'io');
    cpuS += processes.get(pid)?.cpuS ?? 0;
    readCalls += Number(/^syscr: (\d+)/m.exec(io)?.[1] ?? 0);
    writtenBytes += writtenBytesOf([pid]);
  }
  return { cpuS, readCalls, writtenBytes };
}

export const bytesPerReplica = ({ folder, replicas }: AgedServer): number =>
  (bytesOnDisk(folder) ?? 0) / replicas;
