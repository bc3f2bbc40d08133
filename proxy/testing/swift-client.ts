/** A test client for the server and users of `swift-server.ts`. */

import { createHash } from 'node:crypto';
import type { Clock } from '#common';
import { fetch } from '#common/testing/http';
import { startSwiftServer, type TestSwiftServer } from './swift-server.ts';

export interface SwiftTestResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  readonly bytes: Buffer;
}

export interface SwiftRequestOptions {
  /** A user name; null for an anonymous request. */
  readonly as?: string | null;
  readonly headers?: Record<string, string>;
  readonly body?: string | Buffer;
  readonly account?: string;
}

export class SwiftClient {
  readonly server: TestSwiftServer;
  private serial = 0;

  constructor(server: TestSwiftServer) {
    this.server = server;
  }

  static async open(
    swift: Parameters<typeof startSwiftServer>[1] = {},
    proxy: Parameters<typeof startSwiftServer>[0] = {},
    clock?: Clock,
  ): Promise<SwiftClient> {
    return new SwiftClient(
      await startSwiftServer({ blobDeleteDelayMs: 0, ...proxy }, swift, clock),
    );
  }

  /** `path` below the account, or (with `/v1` or another root) below the server. */
  async request(
    method: string,
    path: string,
    options: SwiftRequestOptions = {},
  ): Promise<SwiftTestResponse> {
    const { as = 'alice', headers = {}, body, account = 'AUTH_id-demo' } = options;
    const below = /^\/(?:v1|info|auth|healthcheck|recon|crossdomain)/.test(path);
    const url = `${this.server.origin}${below ? path : `/v1/${account}${path}`}`;
    const token: Record<string, string> = as === null ? {} : { 'X-Auth-Token': `token-${as}` };
    const response = await fetch(url, {
      method,
      redirect: 'manual',
      headers: { ...token, ...headers },
      ...(body === undefined ? {} : { body }),
    });
    const bytes = Buffer.from(await response.arrayBuffer());
    return { status: response.status, headers: response.headers, bytes, text: bytes.toString() };
  }

  async status(method: string, path: string, options: SwiftRequestOptions = {}): Promise<number> {
    return (await this.request(method, path, options)).status;
  }

  async put(path: string, body: string | Buffer, headers: Record<string, string> = {}) {
    const answer = await this.request('PUT', path, { body, headers });
    if (answer.status !== 201) throw new Error(`PUT ${path}: ${answer.status} ${answer.text}`);
    return answer;
  }

  async container(headers: Record<string, string> = {}): Promise<string> {
    this.serial += 1;
    await this.put(`/c${this.serial}`, '', headers);
    return `/c${this.serial}`;
  }

  async names(path: string): Promise<string[]> {
    const { text } = await this.request('GET', path);
    return text.split('\n').filter((name) => name !== '');
  }

  close(): Promise<void> {
    return this.server.close();
  }
}

export function md5(bytes: string | Buffer): string {
  return createHash('md5').update(bytes).digest('hex');
}
