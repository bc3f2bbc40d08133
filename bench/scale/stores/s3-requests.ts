/** A fixed number of S3 requests, each of which must succeed with the expected content. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure, isFailure } from '#common';
import { Connection } from '../../connection.ts';
import { dialectOf, type HttpRequest, signerOf } from '../../dialect.ts';
import type { S3Session } from '../../session.ts';

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

export interface Version {
  readonly key: string;
  readonly versionId?: string | undefined;
}

/** The benchmarks' own names contain no XML entities. */
export const textsOf = (xml: string, tag: string): string[] =>
  [...xml.matchAll(new RegExp(`<${tag}>([^<]+)<`, 'g'))].map(([, text = '']) => text);

const refusalsMax = 60;

export class S3Client {
  readonly #session: S3Session;
  readonly #connection: Connection;

  constructor(session: S3Session) {
    this.#session = session;
    this.#connection = new Connection(session.origin);
  }

  async createBucket(bucket: string): Promise<void> {
    await this.#send(dialectOf(this.#session, bucket).container('PUT'));
  }

  async put({ bucket, key }: ObjectName, body: Buffer): Promise<void> {
    await this.#send(dialectOf(this.#session, bucket).object('PUT', key, body));
  }

  /** The version has no ID in a bucket without versioning. */
  async putVersion(name: ObjectName, body: Buffer): Promise<ObjectName & Version> {
    await this.put(name, body);
    return { ...name, versionId: this.#connection.header('x-amz-version-id') };
  }

  async delete({ bucket, key, versionId }: ObjectName & Version): Promise<void> {
    const query = versionId === undefined ? '' : `?versionId=${encodeURIComponent(versionId)}`;
    await this.#send(dialectOf(this.#session, bucket).object('DELETE', `${key}${query}`));
  }

  /** One DeleteObjects request, which takes up to 1,000. */
  async deleteMany(bucket: string, versions: readonly Version[]): Promise<void> {
    const objects = versions.map(({ key, versionId }) => {
      const version = versionId === undefined ? '' : `<VersionId>${versionId}</VersionId>`;
      return `<Object><Key>${key}</Key>${version}</Object>`;
    });
    const xml = `<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`;
    const [code] = textsOf(await this.call('POST', `${bucket}?delete=`, xml), 'Code');
    if (code === undefined) return;
    const message = `DeleteObjects in ${bucket} failed with ${code}. See the store's log`;
    throw new Failure(code === 'SlowDown' ? 'busy' : 'invalid', 'bench-request', message);
  }

  /** Any request on a bucket. `path` begins with its name. */
  async call(method: HttpRequest['method'], path: string, xml?: string): Promise<string> {
    const body = xml === undefined ? undefined : Buffer.from(xml);
    const request = signerOf(this.#session)(method, `${this.#session.basePath}/${path}`, body);
    if (body !== undefined) request.headers['content-md5'] = hash('md5', body, 'base64');
    return `${await this.#send(request)}`;
  }

  /** Repeats a request after a 503, as SDKs do. Returns how often that was needed. */
  async untilAccepted(request: () => Promise<void>): Promise<number> {
    for (let refusals = 0; ; refusals++)
      try {
        await request();
        return refusals;
      } catch (error) {
        if (!isFailure(error, 'busy') || refusals === refusalsMax) throw error;
        await sleep(1000);
      }
  }

  /** The size of each object of the bucket. */
  async sizes(bucket: string): Promise<Map<string, number>> {
    const dialect = dialectOf(this.#session, bucket);
    const sizes = new Map<string, number>();
    let after: string | undefined;
    do {
      const body = await this.#send(dialect.page(after, 1000));
      for (const [, key = '', size] of `${body}`.matchAll(/<Key>(.*?)<\/Key>.*?<Size>(\d+)/g))
        sizes.set(key, Number(size));
      after = dialect.readPage(body).next;
    } while (after !== undefined);
    return sizes;
  }

  /** With `offset`, only the range of `expected` is requested. */
  async verify({ bucket, key }: ObjectName, expected: Buffer, offset?: number): Promise<void> {
    const request = dialectOf(this.#session, bucket).object('GET', key);
    if (offset !== undefined)
      request.headers.range = `bytes=${offset}-${offset + expected.length - 1}`;
    const body = await this.#send(request);
    if (body.equals(expected)) return;
    const message = `Object ${bucket}/${key} was read with the wrong content. Report this as a bug`;
    throw new Failure('corrupt', 'bench-wrong-body', message);
  }

  /** The keys that follow `key`. */
  async list({ bucket, key }: ObjectName, keysMax: number): Promise<readonly string[]> {
    const dialect = dialectOf(this.#session, bucket);
    return dialect.readPage(await this.#send(dialect.page(key, keysMax))).names;
  }

  close(): void {
    this.#connection.close();
  }

  async #send(request: HttpRequest): Promise<Buffer> {
    const { status, body = Buffer.alloc(0) } = await this.#connection.send(request, true);
    if (status < 300) return body;
    const code = /<Code>(\w+)</.exec(body.toString())?.[1] ?? '';
    const message = `${request.method} ${request.path} failed with status ${status} ${code}. See the log in the cloud's data folder`;
    // MinIO answers 429 beyond its limit of requests.
    throw new Failure(
      status === 503 || status === 429 ? 'busy' : 'invalid',
      'bench-request',
      message,
    );
  }
}

export interface RequestSeries {
  readonly count: number;
  readonly concurrency: number;
  /** Sends request number `at`, from 0. */
  readonly send: (client: S3Client, at: number) => Promise<unknown>;
}

/** Stops at the first failure. */
export async function sendRequests(session: S3Session, series: RequestSeries): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    const client = new S3Client(session);
    try {
      while (next < series.count) await series.send(client, next++);
    } finally {
      next = series.count;
      client.close();
    }
  };
  const outcomes = await Promise.allSettled(Array.from({ length: series.concurrency }, lane));
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}
