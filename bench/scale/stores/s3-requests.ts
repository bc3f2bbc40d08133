/** A fixed number of S3 requests, each of which must succeed with the expected content. */
import { Failure } from '#common';
import { Connection } from '../../connection.ts';
import { dialectOf, type HttpRequest } from '../../dialect.ts';
import type { S3Session } from '../../session.ts';

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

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

  async verify({ bucket, key }: ObjectName, expected: Buffer): Promise<void> {
    const body = await this.#send(dialectOf(this.#session, bucket).object('GET', key));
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
    throw new Failure(status === 503 ? 'busy' : 'invalid', 'bench-request', message);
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
