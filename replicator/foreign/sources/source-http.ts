/** HTTP requests to an import source. Errors never quote a credential. */

import type { Dispatcher } from 'undici';
import { type Failure, isFailure } from '#common';
import { isTransientStatus, parseRetryAfterMs } from '#common/http/retry-after';
import {
  isThrottled,
  type RetryTiming,
  readBody,
  retryRequest,
  sendToStore,
} from '#common/http/store-client';
import { errorField, remedyFor, whyUnreachable } from '#common/http/store-errors';
import { type Fields, sourceFailure } from '#objects';
import type { SourceSettings } from './import-sources.ts';
import { etagOf } from './source-fields.ts';

export interface SourceRequest {
  readonly origin: string;
  readonly method: 'GET' | 'HEAD' | 'POST';
  readonly path: string;
  readonly headers: Fields;
  readonly body?: string;
}

export interface SourceResponse {
  /** The method and path, for errors. */
  readonly request: string;
  readonly status: number;
  readonly headers: Fields;
  /** S3's error code. */
  readonly code: string | undefined;
  /** For a refusal whose cause the response tells. */
  readonly remedy?: string | undefined;
  /** Already consumed after HEAD and after an error. */
  readonly body: Dispatcher.ResponseData['body'];
}

interface HttpParts extends RetryTiming {
  readonly name: string;
  readonly settings: SourceSettings;
}

const quickRetries = { attemptsMax: 3, durationMsMax: 2_500 };
const patientRetries = { attemptsMax: 7, durationMsMax: 30_000 };
const documentBytesMax = 16 * 2 ** 20;

const isTransient = (status: number) => isTransientStatus(status) || isThrottled(status);

export class SourceHttp {
  readonly name: string;
  readonly settings: SourceSettings;
  private readonly timing: RetryTiming;
  private readonly signal: AbortSignal | undefined;

  constructor({ name, settings, clock, random }: HttpParts, signal?: AbortSignal) {
    this.name = name;
    this.settings = settings;
    this.timing = { clock, random };
    this.signal = signal;
  }

  /**
   * Retries briefly, because a client may be waiting. The background copy, which has a signal, also
   * waits out throttling.
   */
  async send(request: SourceRequest): Promise<SourceResponse> {
    const { signal } = this;
    const limitAfterResponse = ({ status }: SourceResponse) => {
      if (!isTransient(status)) return undefined;
      return signal !== undefined && isThrottled(status) ? patientRetries : quickRetries;
    };
    const backoff = { ...this.timing, signal, firstMs: 200, maxMs: patientRetries.durationMsMax };
    try {
      return await retryRequest(
        { ...backoff, limitAfterResponse, limitAfterError: () => quickRetries },
        () => this.sendOnce(request),
      );
    } catch (error) {
      throw this.unreachable(error);
    }
  }

  private async sendOnce(request: SourceRequest): Promise<SourceResponse> {
    const { caFile, timeoutSeconds = 20 } = this.settings;
    const response = await sendToStore({
      ...request,
      signal: this.signal ?? null,
      // undici would close the connection after each HEAD.
      reset: false,
      caFile,
      timeoutMs: timeoutSeconds * 1_000,
    });
    const { statusCode: status, headers: raw, body } = response;
    const headers = Object.fromEntries(
      Object.entries(raw).map(([name, value]) => [name, String(value)]),
    );
    const text = status >= 300 || request.method === 'HEAD' ? String(await this.collect(body)) : '';
    const code = errorField(text, 'Code') ?? headers['x-minio-error-code'];
    const remedy = status >= 300 ? remedyFor({ status, headers, text }) : undefined;
    return { request: `${request.method} ${request.path}`, status, headers, code, remedy, body };
  }

  /** Throws unless the request succeeded. */
  check({ request, status, code, headers, remedy: told }: SourceResponse): void {
    if (status < 300) return;
    const remedy = isTransient(status)
      ? 'Check its health and its rate limits'
      : (told ?? 'Check its address, region, credentials and permissions');
    throw sourceFailure(
      `Import source ${this.name} answered ${request} with ${code ?? `HTTP ${status}`}. ${remedy}`,
      {
        facts: { retryAfterMs: parseRetryAfterMs(headers) },
      },
    );
  }

  /** `parse` throws if the body is not the expected document. */
  async document<T>(response: SourceResponse, parse: (body: Buffer) => T): Promise<T> {
    this.check(response);
    const body = await this.collect(response.body);
    try {
      return parse(body);
    } catch {
      // A parser's message may quote the body, which can hold a token.
      throw this.malformed(response);
    }
  }

  malformed({ request }: SourceResponse): Failure {
    return sourceFailure(
      `Import source ${this.name} sent an invalid response to ${request}. Check its address`,
    );
  }

  /** Reads ranges of one version. A broken transfer resumes as long as it makes progress. */
  reader(
    get: (headers: Fields) => Promise<SourceResponse>,
    object: { readonly etag: string; readonly size: number },
  ) {
    const open = async (at: number, end: number) => {
      const isWhole = at === 0 && end === object.size;
      const response = await get(isWhole ? {} : { range: `bytes=${at}-${end - 1}` });
      const { status, headers, body, request } = response;
      if (status !== 404 && status !== 416) this.check(response);
      const isRange =
        isWhole || headers['content-range'] === `bytes ${at}-${end - 1}/${object.size}`;
      if (status < 300 && isRange && etagOf(headers.etag) === object.etag) return body;
      if (status < 300) await body.dump();
      throw sourceFailure(
        `The object changed at import source ${this.name} during ${request}. Retry the request`,
        { facts: { hasChanged: true } },
      );
    };
    return (offset: number, length: number): AsyncIterable<Buffer> =>
      this.stream(open, offset, offset + length);
  }

  private async *stream(
    open: (at: number, end: number) => Promise<AsyncIterable<Buffer>>,
    offset: number,
    end: number,
  ): AsyncIterable<Buffer> {
    for (let at = offset; at < end;) {
      const from = at;
      let reason: unknown = 'the response has the wrong length';
      try {
        for await (const chunk of await open(at, end)) {
          at += chunk.length;
          if (at > end) break;
          yield chunk;
        }
      } catch (error) {
        reason = error;
      }
      if (at === from || at > end) throw this.unreachable(reason);
    }
  }

  private async collect(body: AsyncIterable<Buffer>): Promise<Buffer> {
    const tooLarge = () => new Error(`a response exceeds ${documentBytesMax} bytes`);
    try {
      return await readBody(body, { bytesMax: documentBytesMax, tooLarge });
    } catch (error) {
      throw this.unreachable(error);
    }
  }

  private unreachable(error: unknown): Failure {
    if (isFailure(error)) return error;
    return sourceFailure(`Cannot read from import source ${this.name}: ${whyUnreachable(error)}`);
  }
}
