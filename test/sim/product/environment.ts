/** What the machines of one seed share: network, time, and the record of events and violations. */
import { createHash } from 'node:crypto';
import { isFailure, messageOf, type Random, VirtualClock } from '#common';
import { Verdicts } from '../simulation/verdicts.ts';
import type { Blueprint } from './blueprint.ts';
import { streamOf } from './draws.ts';
import { Network, type Owner } from './machine/network.ts';
import { SimulatedNet } from './machine/sockets.ts';

/** The guarantee that was violated. A shrunk replay must violate the same one. */
export type Check =
  | 'crash'
  | 'replay'
  | 'data'
  | 'availability'
  | 'full disk'
  | 'status'
  | 'verify'
  | 'remedy'
  | 'space'
  | 'idleness';

/** Every certificate has expired by the real time, so OpenSSL judges them alike on any day. */
const originUs = Date.UTC(2010, 0, 1) * 1000;

export class Environment {
  readonly time = new VirtualClock(originUs);
  readonly network: Network;
  /** The clients' end of the network. */
  readonly net: SimulatedNet;
  readonly clients: Owner = { host: '192.0.2.100', endpoints: new Set(), run: (what) => what() };
  readonly blueprint: Blueprint;
  /** On the real machine. */
  readonly folder: string;
  readonly logLevel: 'info' | 'warn';
  readonly verdicts = new Verdicts();
  readonly counts = new Map<string, number>();
  readonly violations: string[] = [];
  /** Since when no fault has been in effect, and `status` has been healthy. */
  calmSinceMs = Number.POSITIVE_INFINITY;
  /** Each note, with the time and a hash of the times and links of all messages before it. */
  readonly notes: string[] = [];
  private readonly trace = createHash('sha256');
  private messageHash = 0;
  private readonly onEvent: ((line: string) => void) | undefined;
  private readonly streams = new Map<string, number>();
  /** Set while all processes are paused for a leap. */
  leaping: Promise<void> | undefined;
  private load = { sinceMs: 0, busyMs: 0, share: 0.05 };

  constructor(blueprint: Blueprint, folder: string, onEvent?: (line: string) => void) {
    this.blueprint = blueprint;
    this.folder = folder;
    this.onEvent = onEvent;
    this.logLevel = onEvent === undefined ? 'warn' : 'info';
    this.network = new Network(this.time, (link) => this.randomFor(link));
    this.network.latencyMs = blueprint.latencyMs;
    this.network.onMessage = (link) => {
      this.messageHash = Math.imul(this.messageHash ^ link ^ (this.nowMs * 1e5), 0x01000193);
    };
    this.net = new SimulatedNet(this.network, this.clients, false);
  }

  get nowMs(): number {
    return this.time.monotonicMs();
  }

  /** A new stream for each call, so that leaving out one part changes no choice of another. */
  randomFor(purpose: string): Random {
    const number = (this.streams.get(purpose) ?? 0) + 1;
    this.streams.set(purpose, number);
    return streamOf(this.blueprint.seed, `${purpose} ${number}`);
  }

  count(what: string): number {
    const count = (this.counts.get(what) ?? 0) + 1;
    this.counts.set(what, count);
    return count;
  }

  note(what: string): void {
    const moment = `${this.nowMs} ${this.messageHash}`;
    this.trace.update(moment);
    this.notes.push(`${moment} ${what}`);
    this.onEvent?.(`${new Date(this.time.nowUs() / 1000).toISOString().slice(5, -1)}  ${what}`);
  }

  report(check: Check, what: string): void {
    this.note(`VIOLATION ${check}: ${what}`);
    this.violations.push(`${check}: ${what}`);
  }

  /** A fault begins, or an operator takes something out of service. */
  disturb(what: string): void {
    this.calmSinceMs = Number.POSITIVE_INFINITY;
    this.note(what);
  }

  checkIsExpected(where: string, error: unknown): void {
    const isExpected = isFailure(error) ? error.kind !== 'bug' : 'errno' in Object(error);
    if (!isExpected) this.report('crash', `${where}: ${Object(error).stack ?? messageOf(error)}`);
  }

  /** A line of a member's log. No fault excuses a programming error. */
  logged(host: string, line: string): void {
    const { level, time: _time, msg, err, ...fields } = JSON.parse(line);
    const isBug = err?.kind === 'bug' || /^(Type|Range|Reference|Assertion)Error/.test(err?.type);
    if (isBug && level >= 50) this.report('crash', `${host} logs "${msg}": ${err.stack}`);
    // Only the two weeks for which condemned blobs are kept have then prevented a loss.
    if (/^condemned blobs are referenced/.test(msg)) this.report('data', `${host} logs "${msg}"`);
    this.onEvent?.(`    ${host}: ${msg} ${JSON.stringify(fields)} ${err?.message ?? ''}`);
  }

  /** Simulated code takes no time, so the world says how busy the threads are. */
  busyMs(): number {
    return this.load.busyMs + (this.nowMs - this.load.sinceMs) * this.load.share;
  }

  setLoad(share: number): void {
    this.load = { sinceMs: this.nowMs, busyMs: this.busyMs(), share };
  }

  /** Sleeps, and then waits for the end of a leap. */
  async awake(ms: number): Promise<void> {
    await this.time.sleep(ms);
    await this.leaping;
  }

  digest(): string {
    return this.trace.copy().digest('hex').slice(0, 16);
  }
}
