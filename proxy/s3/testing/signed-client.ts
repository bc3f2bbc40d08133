/** A small S3 client for tests, which signs with `aws4` and sends requests unaltered. */
import * as http from 'node:http';
import aws4 from 'aws4';
import { blueKey, type S3TestServer, type TestKey } from './s3-test-server.ts';

export interface Call {
  readonly method?: string;
  /** Path and query as they go over the wire. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
  readonly key?: TestKey | undefined;
  /** Sent as it is, unsigned. */
  readonly anonymous?: boolean;
  readonly presign?: boolean;
  readonly region?: string;
}

export interface S3TestResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** Names as the server spelt them, and values. */
  readonly rawHeaders?: readonly string[];
  readonly body: Buffer;
  readonly text: string;
  readonly code: string | undefined;
}

/** Signs a request without sending it. */
export function signCall(world: S3TestServer, call: Call) {
  const { accessKey, secret } = call.key ?? blueKey;
  const host = `127.0.0.1:${world.port}`;
  const request = {
    host,
    service: 's3',
    region: call.region ?? 'us-east-1',
    method: call.method ?? 'GET',
    path: call.path,
    headers: { host, ...call.headers },
    ...(call.body === undefined ? {} : { body: call.body }),
    ...(call.presign === true ? { signQuery: true } : {}),
  };
  if (call.anonymous === true) return request;
  return aws4.sign(request, { accessKeyId: accessKey, secretAccessKey: secret });
}

export async function send(world: S3TestServer, call: Call): Promise<S3TestResponse> {
  const signed = signCall(world, call);
  return sendRaw(world, {
    method: call.method ?? 'GET',
    path: signed.path ?? call.path,
    headers: signed.headers ?? {},
    ...(call.body === undefined ? {} : { body: call.body }),
  });
}

export interface RawCall {
  readonly method: string;
  readonly path: string;
  readonly headers: http.OutgoingHttpHeaders;
  readonly body?: string | Buffer;
}

export function sendRaw(world: S3TestServer, call: RawCall): Promise<S3TestResponse> {
  return new Promise((resolve, reject) => {
    const { method, path, headers } = call;
    const request = http.request(
      { host: '127.0.0.1', port: world.port, method, path, headers, agent: false },
      (response) => {
        const pieces: Buffer[] = [];
        response.on('data', (piece: Buffer) => pieces.push(piece));
        response.on('error', reject);
        response.on('end', () => {
          const body = Buffer.concat(pieces);
          const text = body.toString('utf8');
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            rawHeaders: response.rawHeaders,
            body,
            text,
            code: /<Code>(.*?)<\/Code>/.exec(text)?.[1],
          });
        });
      },
    );
    request.on('error', reject);
    request.end(call.body);
  });
}

/** The texts of all elements of this name. */
export function texts(answer: S3TestResponse, name: string): string[] {
  return [...answer.text.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(
    (match) => match[1] ?? '',
  );
}
