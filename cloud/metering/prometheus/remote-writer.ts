/**
 * Sends what the cloud measures on to a Prometheus server, or whoever else takes remote write.
 *
 * What is to go waits in memory, in the order of time. A receiver that is away or busy is asked again, each time after a longer pause; what it refuses is not sent
 * again. When too much waits, the oldest goes.
 */
import { type Clock, type Logger, messageOf, type RunningWorker, startWorker } from '#common';
import type { Sample } from '../monitors/monitor.ts';
import { nameLabel } from '../promql/series.ts';
import type { MeteringSettings } from '../settings.ts';
import { promName, resourceLabels } from './find.ts';
import { type WrittenSeries, writeRequest } from './write-request.ts';

export interface RemoteWriterParts {
  readonly settings: Pick<
    MeteringSettings,
    'remoteWriteUrl' | 'remoteWriteToken' | 'remoteWriteWaitingMax'
  >;
  readonly clock: Clock;
  readonly log: Logger;
}

const seriesAtOnce = 2_000;
const answerTimeoutMs = 30_000;
const pauseMs = { first: 1_000, longest: 60_000 };
const lookEveryMs = 1_000;

export class RemoteWriter {
  readonly name = 'remote-write';
  readonly remedy = 'bring back the receiver, or correct metering.remoteWriteUrl and its token';
  lastError: Error | undefined;
  private readonly parts: RemoteWriterParts;
  private waiting: WrittenSeries[] = [];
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
    // Some more than must, so that it is not done for each one.
    const dropped = this.waiting.length - most + Math.ceil(most / 20);
    this.waiting = this.waiting.slice(dropped);
    this.parts.log.warn({ dropped }, 'measures were not sent on: too many wait');
  }

  start(): RunningWorker {
    const { clock, log } = this.parts;
    return startWorker(this, { clock, log, restRatio: 0, idleMs: lookEveryMs });
  }

  /** Sends some of what waits. */
  async step(signal: AbortSignal): Promise<'busy' | 'idle'> {
    const { clock, log } = this.parts;
    if (this.waiting.length === 0 || clock.monotonicMs() < this.notBeforeMs) return 'idle';
    const some = this.waiting.slice(0, seriesAtOnce);
    const refusal = await this.send(some, signal);
    this.lastError = refusal && new Error(refusal.why);
    if (refusal === undefined || refusal.isFinal) {
      if (refusal !== undefined)
        log.warn({ dropped: some.length }, `measures were refused: ${refusal.why}`);
      // Others may have come or gone meanwhile.
      const sent = new Set(some);
      this.waiting = this.waiting.filter((one) => !sent.has(one));
      this.failures = 0;
      return this.waiting.length > 0 ? 'busy' : 'idle';
    }
    const restMs = Math.min(pauseMs.longest, pauseMs.first * 2 ** this.failures);
    this.failures++;
    this.notBeforeMs = clock.monotonicMs() + restMs;
    log.warn({ waiting: this.waiting.length, restMs }, `measures wait: ${refusal.why}`);
    return 'idle';
  }

  /** Undefined when they were taken. */
  private async send(
    series: readonly WrittenSeries[],
    signal: AbortSignal,
  ): Promise<{ readonly isFinal: boolean; readonly why: string } | undefined> {
    const { remoteWriteUrl, remoteWriteToken } = this.parts.settings;
    const url = new URL(remoteWriteUrl);
    const { request } = await import('undici');
    try {
      const answer = await request(`${url.origin}${url.pathname}${url.search}`, {
        method: 'POST',
        signal,
        headersTimeout: answerTimeoutMs,
        bodyTimeout: answerTimeoutMs,
        headers: {
          ...authorizationOf(url, remoteWriteToken),
          'content-type': 'application/x-protobuf',
          'content-encoding': 'snappy',
          'x-prometheus-remote-write-version': '0.1.0',
          'user-agent': 'pileus',
        },
        body: writeRequest(series),
      });
      await answer.body.dump();
      const { statusCode: status } = answer;
      if (status < 300) return undefined;
      return { isFinal: status < 500 && status !== 429, why: `${url.host} answers ${status}` };
    } catch (error) {
      return { isFinal: false, why: `${url.host}: ${messageOf(error)}` };
    }
  }
}

function authorizationOf(url: URL, token: string): Readonly<Record<string, string>> {
  if (token !== '') return { authorization: `Bearer ${token}` };
  if (url.username === '') return {};
  const proof = `${decodeURIComponent(url.username)}:${decodeURIComponent(url.password)}`;
  return { authorization: `Basic ${Buffer.from(proof).toString('base64')}` };
}
