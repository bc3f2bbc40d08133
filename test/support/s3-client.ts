/** A small signed S3 client for tests of a running cloud. */
import type { IncomingHttpHeaders } from 'node:http';
import aws4 from 'aws4';
import { type Dispatcher, Pool } from 'undici';
import { connectWith } from '#common/testing/http';

export interface S3Keys {
  readonly access_key: string;
  readonly secret_key: string;
}

export interface S3ClientResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface S3Call {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | string;
}

export interface S3Options {
  /** Reuses connections, for a client that generates load. Otherwise each request has its own. */
  readonly pooled?: boolean;
}

export class S3Client {
  private readonly origin: URL;
  private readonly keys: S3Keys;
  private readonly dispatcher: Dispatcher;

  constructor(endpoint: string, keys: S3Keys, { pooled = false }: S3Options = {}) {
    this.origin = new URL(endpoint);
    this.keys = keys;
    this.dispatcher = pooled
      ? new Pool(this.origin.origin, { connections: 64, headersTimeout: 0, bodyTimeout: 0 })
      : connectWith();
  }

  close(): void {
    if (this.dispatcher instanceof Pool) void this.dispatcher.destroy();
  }

  async send(call: S3Call): Promise<S3ClientResponse> {
    const { method, path, body } = call;
    const signed = aws4.sign(
      {
        host: this.origin.host,
        service: 's3',
        region: 'us-east-1',
        method,
        path,
        headers: { host: this.origin.host, ...call.headers },
        ...(body === undefined ? {} : { body }),
      },
      { accessKeyId: this.keys.access_key, secretAccessKey: this.keys.secret_key },
    );
    const headers = Object.entries(signed.headers ?? {}).flatMap(([name, value]) => [
      name,
      String(value),
    ]);
    // Unlike a URL, this keeps dot segments in the path.
    const response = await this.dispatcher.request({
      origin: this.origin.origin,
      method,
      path,
      headers,
      body: body ?? null,
    });
    const bytes = Buffer.from(await response.body.arrayBuffer());
    return { status: response.statusCode, headers: response.headers, body: bytes };
  }
}
