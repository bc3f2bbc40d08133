/**
 * One worker's side of the request log. A request only appends its values to an array. The array
 * becomes a compressed block when it is full, or after two seconds.
 */
import type { Buffer } from 'node:buffer';
import type { Clock, Timer } from '#common';
import { type SlowCalls, slowCallMsMin } from '#common/work/slow-calls';
import type { Identity } from '../authenticator.ts';
import type { Ended } from '../exchange.ts';
import { type CallerRow, encodeBlock, type RequestStream, valuesPerRecord } from './blocks.ts';
import { cut, rareFieldsOf, requestIdOf } from './rare-fields.ts';

export interface RecorderParts {
  readonly clock: Clock;
  readonly slowCalls: SlowCalls;
  /** Must not reject, or wait for a disk. */
  keep(stream: RequestStream, block: Buffer): Promise<void> | void;
}

const flushMs = 2_000;
/** Values in a batch. A further object of a request counts as a record. */
const batchSizeMax = 512 * valuesPerRecord;

const microseconds = (ms: number): number => Math.round(ms * 1000);

class OpenBatch {
  readonly baseMs: number;
  readonly callers: CallerRow[] = [];
  readonly values: unknown[] = [];
  firstMs: number;
  lastMs: number;
  othersSize = 0;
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
  private timer: Timer | undefined;

  constructor(parts: RecorderParts) {
    this.parts = parts;
  }

  add(api: string, ended: Ended): void {
    const { clock, slowCalls } = this.parts;
    const { exchange, trace, reply, body } = ended;
    const { caller } = trace;
    const exactMs = clock.nowUs() / 1000;
    const nowMs = Math.floor(exactMs);
    const totalMs = clock.monotonicMs() - exchange.startedMs;
    const slowest = totalMs < slowCallMsMin ? undefined : slowCalls.findSlowest(exactMs, totalMs);
    const isKnown = caller?.identity !== undefined || trace.isGranted === true;
    const stream = isKnown ? 'authenticated' : 'anonymous';
    const batch = this.open.get(stream) ?? this.begin(stream, nowMs);
    if (nowMs > batch.lastMs) batch.lastMs = nowMs;
    else if (nowMs < batch.firstMs) batch.firstMs = nowMs;
    // In the order of `recordsIn`.
    const size = batch.values.push(
      batch.indexOf(caller?.identity),
      nowMs - batch.baseMs,
      requestIdOf(ended),
      api,
      exchange.method,
      trace.operation === 'unknown' ? '' : (trace.operation ?? ''),
      reply.status,
      caller?.session?.base ?? caller?.accessKey ?? trace.claimedKey ?? '',
      exchange.peer?.remoteAddress ?? '',
      cut(trace.account ?? ''),
      cut(trace.bucket ?? ''),
      cut(trace.object ?? ''),
      body.takenBytes,
      body.sentBytes,
      microseconds(totalMs),
      microseconds(ended.responseMs),
      microseconds(body.clientMs),
      microseconds(exchange.queuedMs ?? 0),
      microseconds(slowest?.ms ?? 0),
      slowest === undefined ? '' : `d${slowest.device + 1}`,
      rareFieldsOf(ended) ?? 0,
    );
    batch.othersSize += (trace.others?.length ?? 0) * valuesPerRecord;
    if (size + batch.othersSize >= batchSizeMax) void this.close(stream, batch);
  }

  /** Hands on what it holds. */
  async flush(): Promise<void> {
    this.timer?.cancel();
    this.timer = undefined;
    await Promise.all([...this.open].map(([stream, batch]) => this.close(stream, batch)));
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
