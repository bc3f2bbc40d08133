/**
 * The only client of one volume. It writes a block, flushes, and reads all blocks. After a timeout
 * it closes its socket, connects to the next member and repeats the write, as QEMU does. So a write
 * has one outcome, and a late copy of it shows as a lost write.
 */
import { messageOf } from '#common';
import { NbdClient } from '../../bench/nbd-client.ts';
import { md5Of, type Route } from './route.ts';
import type { Attempt, Workload } from './workload.ts';

export interface BlockClientPlan {
  readonly name: string;
  readonly uri: string;
  /** The member that it connects to while nothing has failed. */
  readonly home: Route;
}

const blockBytes = 4096;
const blocks = 8;
const everyMs = 1_000;
const requestTimeoutMs = 3_000;
/** A connection waits while the member takes the volume over. */
const connectTimeoutMs = 8_000;

export class BlockClient {
  private readonly workload: Workload;
  private readonly plan: BlockClientPlan;
  private connection: { readonly disk: NbdClient; readonly abandon: AbortController } | undefined;
  private route: Route;
  private isCalledHome = false;
  private writes = 0;
  /** Records the write that is being repeated. */
  private recordWrite: ((outcome: 'ok' | 'unknown') => void) | undefined;

  constructor(workload: Workload, plan: BlockClientPlan) {
    this.workload = workload;
    this.plan = plan;
    this.route = plan.home;
  }

  start(): void {
    this.workload.startClient({
      everyMs,
      hedgeMs: Infinity,
      label: { service: 'nbd', via: this.plan.home.via },
      nextOperation: () => this.nextOperation(),
    });
  }

  callHome(): void {
    this.isCalledHome = true;
  }

  async readBack(): Promise<void> {
    this.recordWrite?.('unknown');
    await this.workload.readBack(this.plan.name, () => this.attempt((disk) => this.read(disk)));
    this.disconnect();
  }

  disconnect(): void {
    this.connection?.abandon.abort();
    this.connection = undefined;
  }

  private nextOperation(): Attempt {
    const { history, random } = this.workload.parts;
    if (this.isCalledHome && this.route !== this.plan.home) {
      this.disconnect();
      this.route = this.plan.home;
    }
    this.isCalledHome = false;
    const [block, startMs] = [random.below(blocks), history.nowMs()];
    const data = Buffer.alloc(blockBytes, `${++this.writes} `);
    const change = { key: `${this.plan.name}/${block}`, value: blockValue(data), startMs };
    this.recordWrite = (outcome) => {
      history.add({
        type: 'write',
        ...change,
        via: this.route.via,
        outcome,
        endMs: history.nowMs(),
      });
      this.recordWrite = undefined;
    };
    return () =>
      this.attempt(async (disk) => {
        if (this.recordWrite !== undefined) {
          await disk.write(block * blockBytes, data);
          await disk.flush();
          this.recordWrite('ok');
        }
        await this.read(disk);
      });
  }

  private async read(disk: NbdClient): Promise<void> {
    const { history } = this.workload.parts;
    const startMs = history.nowMs();
    const bytes = await disk.read(0, blocks * blockBytes);
    const entries = Array.from({ length: blocks }, (_, at) => [
      `${this.plan.name}/${at}`,
      blockValue(bytes.subarray(at * blockBytes, (at + 1) * blockBytes)),
    ]);
    const found = Object.fromEntries(entries);
    history.add({ type: 'read', via: this.route.via, found, startMs, endMs: history.nowMs() });
  }

  private async attempt(use: (disk: NbdClient) => Promise<void>): ReturnType<Attempt> {
    const { clock, members } = this.workload.parts;
    const abandon = this.connection?.abandon ?? new AbortController();
    const within = <T>(limitMs: number, work: Promise<T>): Promise<T> => {
      const timer = clock.after(limitMs, () => abandon.abort());
      return work.finally(() => timer.cancel());
    };
    try {
      const uri = new URL(this.plan.uri);
      uri.hostname = this.route.host;
      const disk =
        this.connection?.disk ??
        (await within(connectTimeoutMs, NbdClient.connect(uri.href, abandon.signal)));
      this.connection = { disk, abandon };
      await within(requestTimeoutMs, use(disk));
      return undefined;
    } catch (error) {
      const reason = `${this.route.via}: ${abandon.signal.aborted ? 'timed out' : messageOf(error)}`;
      this.disconnect();
      this.route = members[(members.indexOf(this.route) + 1) % members.length] ?? this.route;
      return reason;
    }
  }
}

const blockValue = (block: Buffer): string | null =>
  block.every((byte) => byte === 0) ? null : md5Of(block).slice(0, 12);
