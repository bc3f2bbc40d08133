/** A machine's request log. It lives in the main thread, and takes the blocks of all workers. */
import type { Buffer } from 'node:buffer';
import {
  type Clock,
  Counter,
  type Disk,
  type Logger,
  type Metrics,
  type Timer,
  unlessLate,
} from '#common';
import type { ProxySettings } from '../settings.ts';
import { type Block, blocksIn, type RequestStream, requestStreams } from './blocks.ts';
import { LogFiles } from './log-files.ts';
import { ratesSpanMs, type Tallies, tallyBlocks } from './rates.ts';
import { type RequestPage, type RequestQuery, searchRequests } from './search.ts';

export interface RequestLogParts {
  readonly disk: Disk;
  /** The log's folder, two levels below the data folder. */
  readonly path: string;
  readonly settings: Pick<ProxySettings, 'requestLogBytesMax' | 'requestLogKeepMs'>;
  /** The devices' setting. */
  readonly reserveBytes: number;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
  /** Makes every worker hand on its records. */
  collect(): Promise<unknown>;
}

const expireEveryMs = 3_600_000;
/** A slow disk delays a search or a shutdown at most this long. */
const writeMsMax = 2_000;
/** About a million requests. */
const recentBytesMax = 32 * 1024 * 1024;

export class RequestLog {
  private readonly parts: RequestLogParts;
  private readonly files: Readonly<Record<RequestStream, LogFiles>>;
  /** The latest blocks, for the rates, which thus need no disk. */
  private readonly recent: Block[] = [];
  private recentBytes = 0;
  private expiry: Timer | undefined;

  constructor(parts: RequestLogParts) {
    this.parts = parts;
    const dropped = new Counter({
      name: 'pileus_request_log_dropped_total',
      help: 'Requests that are missing from the request log because its disk was full, slow or faulty.',
      registers: [parts.metrics],
    });
    const { requestLogBytesMax, requestLogKeepMs: keepMs } = parts.settings;
    const open = (stream: RequestStream, share: number) =>
      new LogFiles({
        ...parts,
        stream,
        keepMs,
        bytesMax: requestLogBytesMax * share,
        onDropped: (records) => dropped.inc(records),
      });
    this.files = {
      authenticated: open('authenticated', 1 / 4),
      busy: open('busy', 1 / 2),
      anonymous: open('anonymous', 1 / 4),
    };
    this.expireLater();
  }

  /** The log takes ownership of `block`. */
  readonly keep = (stream: RequestStream, block: Buffer): void => {
    const { recent, parts } = this;
    if (parts.settings.requestLogBytesMax > 0) this.files[stream].add(block);
    for (const one of blocksIn(block)) {
      recent.push(one);
      this.recentBytes += one.end;
    }
    const sinceMs = parts.clock.nowUs() / 1000 - ratesSpanMs;
    while (this.recentBytes > recentBytesMax || (recent[0]?.lastMs ?? sinceMs) < sinceMs)
      this.recentBytes -= recent.shift()?.end ?? 0;
  };

  /** A first page has every request that had ended before the call. */
  async search(query: RequestQuery): Promise<RequestPage> {
    const isFirst = query.from === undefined;
    if (isFirst) {
      await this.parts.collect();
      await this.written();
    }
    const page = await searchRequests(this.parts, query);
    if (!isFirst) return page;
    return { ...page, dropped: page.dropped + this.files[query.stream].dropped };
  }

  async tally(): Promise<Tallies> {
    await this.parts.collect();
    return await tallyBlocks(this.recent, this.parts.clock);
  }

  async close(): Promise<void> {
    this.expiry?.cancel();
    await this.written();
  }

  private async written(): Promise<void> {
    const all = Promise.all(requestStreams.map((stream) => this.files[stream].written()));
    await unlessLate(this.parts.clock, writeMsMax, all);
  }

  private expireLater(): void {
    this.expiry = this.parts.clock.after(expireEveryMs, () => {
      for (const stream of requestStreams) this.files[stream].expire();
      this.expireLater();
    });
  }
}
