/**
 * Forwards built-in metrics by Prometheus remote write, from an in-memory queue that drops the
 * oldest samples when full. Transient failures are retried with backoff; rejections are not.
 */

import {
  backoffMs,
  type Clock,
  dispatcherFor,
  type Logger,
  messageOf,
  type RunningJob,
  startJob,
  type WorkObservers,
} from '#common';
import { isTransientStatus, parseRetryAfterMs } from '#common/http/retry-after';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { MeteringSettings } from '#core/schemas/metering/settings';
import type { Sample } from '../monitors/monitor.ts';
import { nameLabel } from '../promql/series.ts';
import { promName, resourceLabels } from './find.ts';
import { type WrittenSeries, writeRequest } from './write-request.ts';

export interface RemoteWriterParts {
  readonly settings: Pick<
    MeteringSettings,
    'remoteWriteUrl' | 'remoteWriteToken' | 'remoteWriteWaitingMax'
  >;
  readonly outgoing?: OutgoingGate | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

interface Refusal {
  readonly isFinal: boolean;
  readonly why: string;
  readonly retryAfterMs?: number | undefined;
}

const seriesAtOnce = 2_000;
const answerTimeoutMs = 30_000;
const backoff = { firstMs: 1_000, maxMs: 60_000 };
const pollMs = 1_000;

export class RemoteWriter {
  readonly name = 'remote-write';
  readonly remedy = 'check the receiver, metering.remoteWriteUrl and metering.remoteWriteToken';
  lastError: Error | undefined;
  private readonly parts: RemoteWriterParts;
  private waiting: WrittenSeries[] = [];
  /** Retried unchanged: a receiver that has stored it would reject newer samples sent with it. */
  private unconfirmed: WrittenSeries[] | undefined;
  private failures = 0;
  private notBeforeMs = 0;

  constructor(parts: RemoteWriterParts) {
    this.parts = parts;
  }

  take(
    resourceId: string,
    { type, id, projectId, attributes, meters }: Sample,
    timeUs: number,
  ): void {
    const row = { resource_id: resourceId, type, original_id: id, project_id: projectId };
    const common = resourceLabels(row, attributes ?? {});
    const timeMs = Math.floor(timeUs / 1_000);
    for (const { name, value } of meters)
      if (Number.isFinite(value))
        this.waiting.push({
          labels: { ...common, [nameLabel]: promName(name) },
          samples: [{ timeMs, value }],
        });
    const { remoteWriteWaitingMax: most } = this.parts.settings;
    if (this.waiting.length <= most) return;
    // Drops 5% extra, so that the queue is not copied for every sample.
    const dropped = this.waiting.length - most + Math.ceil(most / 20);
    this.waiting = this.waiting.slice(dropped);
    this.parts.log.warn({ dropped }, 'remote write queue is full; dropped the oldest samples');
  }

  start(): RunningJob {
    const { clock, log, observers } = this.parts;
    return startJob(this, { clock, log, observers, restRatio: 0, idleMs: pollMs });
  }

  async step(signal: AbortSignal): Promise<'busy' | 'idle'> {
    const { clock, log, outgoing } = this.parts;
    if (outgoing?.isClosed() === true) return 'idle';
    if (this.waiting.length === 0 || clock.monotonicMs() < this.notBeforeMs) return 'idle';
    this.unconfirmed ??= this.waiting.slice(0, seriesAtOnce);
    const some = this.unconfirmed;
    const refusal = await this.send(some, signal);
    this.lastError = refusal && new Error(refusal.why);
    if (refusal === undefined || refusal.isFinal) {
      if (refusal !== undefined)
        log.warn({ dropped: some.length }, `remote write samples were rejected: ${refusal.why}`);
      // The queue may have changed during the request.
      const sent = new Set(some);
      this.waiting = this.waiting.filter((one) => !sent.has(one));
      this.unconfirmed = undefined;
      this.failures = 0;
      return this.waiting.length > 0 ? 'busy' : 'idle';
    }
    const restMs = Math.max(backoffMs(this.failures, backoff), refusal.retryAfterMs ?? 0);
    this.failures++;
    this.notBeforeMs = clock.monotonicMs() + restMs;
    log.warn(
      { waiting: this.waiting.length, restMs },
      `remote write failed and will be retried: ${refusal.why}`,
    );
    return 'idle';
  }

  private async send(
    series: readonly WrittenSeries[],
    signal: AbortSignal,
  ): Promise<Refusal | undefined> {
    const { remoteWriteUrl, remoteWriteToken } = this.parts.settings;
    const url = new URL(remoteWriteUrl);
    const { request } = await import('undici');
    const deadline = new AbortController();
    const timer = this.parts.clock.after(answerTimeoutMs, () =>
      deadline.abort(new Error('response timeout')),
    );
    try {
      const answer = await request(`${url.origin}${url.pathname}${url.search}`, {
        method: 'POST',
        dispatcher: await dispatcherFor(url.origin),
        signal: AbortSignal.any([signal, deadline.signal]),
        headers: {
          ...authorizationOf(url, remoteWriteToken),
          'content-type': 'application/x-protobuf',
          'content-encoding': 'snappy',
          'x-prometheus-remote-write-version': '0.1.0',
          'user-agent': 'pileus',
        },
        body: writeRequest(series),
      });
      const [reason = ''] = await answer.body.take(1).toArray();
      const { statusCode: status } = answer;
      if (status < 300) return undefined;
      return {
        isFinal: !isTransientStatus(status),
        why: `${url.host} answers ${status} ${String(reason).slice(0, 200)}`.trim(),
        retryAfterMs: parseRetryAfterMs(answer.headers),
      };
    } catch (error) {
      return { isFinal: false, why: `${url.host}: ${messageOf(error)}` };
    } finally {
      timer.cancel();
    }
  }
}

function authorizationOf(url: URL, token: string): Readonly<Record<string, string>> {
  if (token !== '') return { authorization: `Bearer ${token}` };
  if (url.username === '') return {};
  const proof = `${decodeURIComponent(url.username)}:${decodeURIComponent(url.password)}`;
  return { authorization: `Basic ${Buffer.from(proof).toString('base64')}` };
}
