/**
 * One worker's side of the request log. A request only appends its values to an array. The array
 * becomes a compressed block when it is full, or after two seconds.
 */
import type { Buffer } from 'node:buffer';
import type { Clock, Timer } from '#common';
import { type SlowCalls, slowCallMsMin } from '#common/work/slow-calls';
import type { Identity } from '../authenticator.ts';
import type { Ended, Trace } from '../exchange.ts';
import {
  byLifecycle,
  type CallerRow,
  type Deletion,
  encodeBlock,
  type RequestStream,
} from './blocks.ts';
import { digestOfHash } from './filter.ts';
import { cut, rareFieldsOf, requestIdOf } from './rare-fields.ts';

export interface RecorderParts {
  readonly clock: Clock;
  readonly slowCalls: SlowCalls;
  /** Must not reject, or wait for a disk. */
  keep(stream: RequestStream, block: Buffer): Promise<void> | void;
}

export interface Expiry {
  readonly action: 'DeleteObject' | 'AbortMultipartUpload';
  readonly account: string;
  readonly bucket: string;
  readonly object: string;
  readonly deletion?: Deletion | undefined;
}

const flushMs = 2_000;
/**
 * A record's size is the length of the texts that its client chose, plus this size for the rest.
 */
const recordSizeMin = 128;
const batchSizeMax = 96 * 1024;
/** What a project may add to the stream `authenticated` in a period. The rest goes to `busy`. */
const allowedSize = 2 * 1024 * 1024;
const periodMs = 3_600_000;

const microseconds = (ms: number): number => Math.round(ms * 1000);

function keyOf({ caller, claimedKey = '' }: Trace): string {
  const ofToken = caller?.identity?.accessKeyHash;
  if (ofToken !== undefined) return digestOfHash(ofToken);
  return caller?.session?.base ?? caller?.accessKey ?? claimedKey;
}

class OpenBatch {
  readonly baseMs: number;
  readonly callers: CallerRow[] = [];
  readonly values: unknown[] = [];
  firstMs: number;
  lastMs: number;
  size = 0;
  private readonly indexes = new Map<Identity, number>();

  constructor(nowMs: number) {
    this.baseMs = this.firstMs = this.lastMs = nowMs;
  }

  indexOf(identity: Identity | undefined): number {
    if (identity === undefined) return -1;
    let index = this.indexes.get(identity);
    if (index === undefined) {
      const { userName, userId, projectName = '', projectId = '' } = identity;
      index = this.callers.push([userName, userId, projectName, projectId]) - 1;
      this.indexes.set(identity, index);
    }
    return index;
  }
}

export class RequestRecorder {
  private readonly parts: RecorderParts;
  private readonly open = new Map<RequestStream, OpenBatch>();
  /** By project, since `periodStartMs`. */
  private readonly usedSizes = new Map<string | undefined, number>();
  private periodStartMs = 0;
  private timer: Timer | undefined;

  constructor(parts: RecorderParts) {
    this.parts = parts;
  }

  add(api: string, ended: Ended): void {
    const { clock, slowCalls } = this.parts;
    const { exchange, trace, reply, body } = ended;
    const { caller, account = '', bucket = '', object = '' } = trace;
    const exactMs = clock.nowUs() / 1000;
    const nowMs = Math.floor(exactMs);
    const endedMs = clock.monotonicMs();
    const totalMs = endedMs - exchange.startedMs;
    const slowest = totalMs < slowCallMsMin ? undefined : slowCalls.findSlowest(exactMs, totalMs);
    const rare = rareFieldsOf(ended);
    const rareSize = rare === undefined ? 0 : JSON.stringify(rare).length;
    const size = recordSizeMin + account.length + bucket.length + object.length + rareSize;
    const stream = this.chooseStream(trace, size, endedMs);
    const batch = this.batchAt(stream, nowMs);
    // In the order of `recordsIn`.
    batch.values.push(
      batch.indexOf(caller?.identity),
      nowMs - batch.baseMs,
      requestIdOf(ended),
      api,
      exchange.method,
      trace.operation === 'unknown' ? '' : (trace.queryAction ?? trace.operation ?? ''),
      reply.status,
      keyOf(trace),
      exchange.peer?.remoteAddress ?? '',
      cut(account),
      cut(bucket),
      cut(object),
      body.takenBytes,
      body.sentBytes,
      microseconds(totalMs),
      microseconds(ended.responseMs),
      microseconds(body.clientMs),
      microseconds(exchange.queuedMs ?? 0),
      microseconds(slowest?.ms ?? 0),
      slowest === undefined ? '' : `d${slowest.device + 1}`,
      rare ?? 0,
    );
    batch.size += size;
    if (batch.size >= batchSizeMax) void this.close(stream, batch);
  }

  /** Records what a lifecycle rule has deleted. Rules have an allowance of their own. */
  addExpiry({ action, account, bucket, object, deletion }: Expiry): void {
    const { clock } = this.parts;
    const nowMs = Math.floor(clock.nowUs() / 1000);
    const rare = deletion === undefined ? 0 : { deletions: [deletion] };
    const size = recordSizeMin + object.length + JSON.stringify(rare).length;
    const stream = this.spend(`${byLifecycle} ${account}`, size, clock.monotonicMs());
    const batch = this.batchAt(stream, nowMs);
    // Such a record has no caller, ID, key, address, sizes or durations.
    const what = [byLifecycle, 'DELETE', action, 204, '', '', account, bucket, cut(object)];
    batch.values.push(-1, nowMs - batch.baseMs, '', ...what, ...Array(7).fill(0), '', rare);
    batch.size += size;
    if (batch.size >= batchSizeMax) void this.close(stream, batch);
  }

  /** Passes the buffered records on. */
  async flush(): Promise<void> {
    this.timer?.cancel();
    this.timer = undefined;
    await Promise.all([...this.open].map(([stream, batch]) => this.close(stream, batch)));
  }

  private chooseStream(trace: Trace, size: number, nowMs: number): RequestStream {
    const identity = trace.caller?.identity;
    if (identity === undefined && trace.isGranted !== true) return 'anonymous';
    return this.spend(
      identity ? (identity.projectId ?? identity.userId) : trace.account,
      size,
      nowMs,
    );
  }

  private spend(project: string | undefined, size: number, nowMs: number): RequestStream {
    if (nowMs - this.periodStartMs >= periodMs) {
      this.usedSizes.clear();
      this.periodStartMs = nowMs;
    }
    const used = (this.usedSizes.get(project) ?? 0) + size;
    if (used > allowedSize) return 'busy';
    this.usedSizes.set(project, used);
    return 'authenticated';
  }

  private batchAt(stream: RequestStream, nowMs: number): OpenBatch {
    const batch = this.open.get(stream) ?? this.begin(stream, nowMs);
    if (nowMs > batch.lastMs) batch.lastMs = nowMs;
    else if (nowMs < batch.firstMs) batch.firstMs = nowMs;
    return batch;
  }

  private begin(stream: RequestStream, nowMs: number): OpenBatch {
    const batch = new OpenBatch(nowMs);
    this.open.set(stream, batch);
    this.timer ??= this.parts.clock.after(flushMs, () => void this.flush());
    return batch;
  }

  private close(stream: RequestStream, batch: OpenBatch): Promise<void> | void {
    this.open.delete(stream);
    return this.parts.keep(stream, encodeBlock(batch));
  }
}
