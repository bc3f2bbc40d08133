/** HTTP and S3 requests to one address of the cluster, over connections that are kept open. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { buffer } from 'node:stream/consumers';
import aws4 from 'aws4';
import { Failure, messageOf } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';

export interface Call {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | string;
}

export interface Reply {
  /** Zero without a complete response. */
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
  /** False if there never was a connection. */
  readonly wasSent: boolean;
  /** The status and the error's code, or why there was no response. */
  readonly summary: string;
}

const timeoutMs = 10_000;

export const md5Of = (body: Buffer | string, encoding: 'hex' | 'base64' = 'hex'): string =>
  createHash('md5').update(body).digest(encoding);

/** A write that got no response, a server's error or a conflict may still take effect. */
export const mayTakeEffect = ({ status, wasSent }: Reply): boolean =>
  wasSent && (status === 0 || status === 408 || status === 409 || status >= 500);

export const isSuccess = ({ status }: Reply): boolean => status >= 200 && status < 300;

/** For the requests that prepare a storm. */
export function requireSuccess(reply: Reply, what: string): Reply {
  if (isSuccess(reply)) return reply;
  const message = `Cannot ${what} for the storm: ${reply.summary}. Check the cluster with pileus status`;
  throw new Failure('unreachable', 'storm-not-prepared', message);
}

export class Route {
  readonly via: string;
  readonly host: string;
  private readonly info: CloudInfo;
  private readonly agent: http.Agent;

  constructor({ via, host }: { readonly via: string; readonly host: string }, info: CloudInfo) {
    this.via = via;
    this.host = host;
    this.info = info;
    const pool = { keepAlive: true, maxFreeSockets: 4 };
    this.agent = info.endpoints.s3.startsWith('https:')
      ? new https.Agent({ ...pool, ...(info.ca && { ca: fs.readFileSync(info.ca) }) })
      : new http.Agent(pool);
  }

  s3(call: Call): Promise<Reply> {
    const { access_key: accessKeyId, secret_key: secretAccessKey } = this.info.s3;
    const host = `${this.host}:${new URL(this.info.endpoints.s3).port}`;
    const request = { ...call, host, service: 's3', headers: { ...call.headers } };
    const { headers = {} } = aws4.sign(request, { accessKeyId, secretAccessKey });
    const signed = Object.entries(headers).map(([name, value]) => [name, String(value)]);
    return this.send('s3', { ...call, headers: Object.fromEntries(signed) });
  }

  /** Never rejects. After a timeout the socket is closed, and the kernel still sends its bytes. */
  async send(service: 's3' | 'swift' | 'identity' | 'volume', call: Call): Promise<Reply> {
    const { protocol, port, pathname } = new URL(this.info.endpoints[service]);
    const { method, headers = {}, body } = call;
    const path = pathname.replace(/\/$/, '') + call.path;
    const signal = AbortSignal.timeout(timeoutMs);
    const options = { host: this.host, port, method, path, headers, agent: this.agent, signal };
    let wasSent = false;
    try {
      const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        const request = (protocol === 'https:' ? https.request : http.request)(options, resolve);
        const noteSent = () => {
          wasSent = true;
        };
        request.once('socket', (socket) =>
          socket.connecting ? socket.once('connect', noteSent) : noteSent(),
        );
        request.on('error', reject).end(body);
      });
      const [status, bytes] = [response.statusCode ?? 0, await buffer(response)];
      const error = status < 300 ? '' : bytes.toString('utf8', 0, 400);
      const code = /<Code>(.*?)<\/Code>/.exec(error)?.[1] ?? error.slice(0, 200);
      const summary = `${method} ${status} ${code}`.trim();
      return { status, headers: response.headers, body: bytes, wasSent: true, summary };
    } catch (error) {
      const summary = `${method} ${signal.aborted ? 'timed out' : messageOf(error)}`;
      return { status: 0, headers: {}, body: Buffer.alloc(0), wasSent, summary };
    }
  }

  close(): void {
    this.agent.destroy();
  }
}
