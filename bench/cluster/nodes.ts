/** Three machines as network namespaces, which all stores of the cluster benchmark share. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { runTool, tryTool } from '#common/system/tools';
import {
  addressAt,
  bridgeOf,
  claimNetwork,
  makeNamespace,
  namespaceOf,
  removeNamespaces,
  type SimulatedNetwork,
} from '../../cli/testbed/namespaces.ts';
import type { S3Access } from '../transfers/clients.ts';

export interface Certificate {
  readonly certificateFile: string;
  readonly keyFile: string;
}

export interface Node {
  readonly name: string;
  readonly address: string;
  /** The words that run a command on it. */
  readonly enter: readonly string[];
}

export type Nodes = readonly [Node, ...Node[]];

export const thisMachine: Nodes = [{ name: 'n1', address: '127.0.0.1', enter: ['env'] }];

export interface Site {
  readonly nodes: Nodes;
  /** The store's own. */
  readonly folder: string;
  /** Takes what must be stopped, before it is started. */
  readonly running: AsyncDisposableStack;
  /** MinIO and Pileus present it to clients, and MinIO also to its other nodes. */
  readonly tls?: Certificate | undefined;
}

/** One column of the result. Clients reach it at the first node. */
export interface Contender {
  readonly name: string;
  readonly access: S3Access;
  /** The options with which fio reaches a volume of 1 GiB. */
  readonly volume?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Their descendants belong to the store too. */
  pids(): number[];
  /** Kills the third node's processes, and resolves when the others know. */
  loseNode(): Promise<void>;
  /** Replaces the third node's disks, and resolves with their MiB when they are refilled. */
  refill?(): Promise<number>;
}

export interface Daemon {
  readonly pid: number;
  kill(): Promise<void>;
}

export class Network implements Disposable {
  readonly nodes: Nodes;
  private readonly subnet: SimulatedNetwork;

  constructor() {
    if (process.getuid?.() !== 0) {
      const message = 'A benchmark of three machines creates network namespaces. Run it as root';
      throw new Failure('denied', 'no-namespaces', message);
    }
    this.subnet = claimNetwork(`b${process.pid}`);
    const nodeAt = (number: number): Node => {
      const name = `n${number}`;
      makeNamespace(this.subnet, name, 1 + number);
      const enter = ['nsenter', `--net=/run/netns/${namespaceOf(this.subnet, name)}`];
      return { name, address: addressAt(this.subnet, 1 + number), enter };
    };
    this.nodes = [nodeAt(1), nodeAt(2), nodeAt(3)];
  }

  /** What the nodes have sent, apart from what the clients have received. */
  bytesBetweenNodes(): number {
    const received = (port: string) =>
      Number(fs.readFileSync(`/sys/class/net/${port}/statistics/rx_bytes`, 'utf8'));
    const bridge = bridgeOf(this.subnet);
    const ports = fs.readdirSync(`/sys/class/net/${bridge}/brif`);
    return ports.reduce((sum, port) => sum + received(port), 0) - received(bridge);
  }

  /**
   * Limits each node's link in both directions, or lifts the limit for a rate of 0. Returns whether
   * the kernel could also add a round trip of 1 ms.
   */
  async limit(mbitPerS: readonly [number, number, number]): Promise<boolean> {
    let isDelayed = true;
    for (const [at, { enter }] of this.nodes.entries()) {
      const rate = `${mbitPerS[at] || 100_000}mbit`;
      const port = `pc${this.subnet.tag}${2 + at}`;
      for (const [prefix, link] of [[enter, 'eth0'] as const, [[], port] as const]) {
        const replace = [...prefix, 'tc', 'qdisc', 'replace', 'dev', link, 'root'];
        const delay = mbitPerS[at] === 0 ? '0' : '250us';
        const delayed = await tryTool([...replace, 'netem', 'delay', delay, 'rate', rate]);
        if (delayed.failure === undefined) continue;
        isDelayed = false;
        await runTool([...replace, 'tbf', 'rate', rate, 'burst', '256kb', 'latency', '20ms']);
      }
    }
    return isDelayed;
  }

  [Symbol.dispose](): void {
    removeNamespaces(this.subnet, ['n1', 'n2', 'n3']);
  }
}

/** Its output goes to the file `log` of the store. */
export function startDaemon(
  { folder, running }: Site,
  { enter: [program = '', ...enter] }: Node,
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Daemon {
  const log = running.adopt(fs.openSync(join(folder, 'log'), 'a'), fs.closeSync);
  const child = spawn(program, [...enter, ...command], {
    cwd: folder,
    env: { PATH: process.env.PATH, HOME: folder, ...env },
    stdio: ['ignore', log, log],
  });
  const ended = once(child, 'exit');
  const kill = async () => {
    child.kill('SIGKILL');
    await ended;
  };
  running.defer(kill);
  return { pid: child.pid ?? 0, kill };
}

/** Repeats a command until it succeeds, which shows that the store has started. */
export async function awaitSuccess({ folder }: Site, command: readonly string[]): Promise<void> {
  const succeeds = async () =>
    (await tryTool(command, { timeoutMs: 10_000 })).failure === undefined;
  if (await pollUntil({ clock: systemClock, everyMs: 300, limitMs: 60_000 }, succeeds)) return;
  const log = fs.readFileSync(join(folder, 'log'), 'utf8').slice(-2000);
  const message = `The store in ${folder} did not start. Leave it out with --stores. Its log ends with: ${log}`;
  throw new Failure('unreachable', 'bench-peer', message);
}
