/** A project that stores data through S3, Swift and the image API, and takes refusals calmly. */
import { Readable } from 'node:stream';
import { expect } from 'vitest';
import type { Random } from '#common';
import { request } from '#common/testing/http';
import type { TestCloud } from '../../support/cloud.ts';
import { loginBody } from '../../support/login-body.ts';
import { S3Client } from '../../support/s3-client.ts';

interface Options {
  readonly headers?: Readonly<Record<string, string>>;
  /** An array is sent in chunks, without a length. */
  readonly body?: Buffer | string | readonly Buffer[];
}

export interface Answer {
  readonly isAccepted: boolean;
  readonly text: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

export class Tenant {
  readonly random: Random;
  /** The bytes that it has deleted or replaced, or sent without a length and in vain. */
  discardedBytes = 0;
  private readonly api: string;
  private readonly account: string;
  private readonly tokens: Record<'own' | 'admin', string>;
  private readonly client: S3Client;

  private constructor(
    parts: Pick<Tenant, 'random'> & {
      api: string;
      account: string;
      tokens: Tenant['tokens'];
      client: S3Client;
    },
  ) {
    this.random = parts.random;
    this.api = parts.api;
    this.account = parts.account;
    this.tokens = parts.tokens;
    this.client = parts.client;
  }

  static async create(cloud: TestCloud, random: Random): Promise<Tenant> {
    const { endpoints, admin } = cloud.info;
    const user = {
      username: 'ann',
      project: 'ann',
      password: 'a long password',
      domain: 'Default',
    };
    const names = ['--project', user.project, user.username, '--password', user.password];
    const created = JSON.parse(await cloud.pileus(['user', 'create', ...names, '--s3', '--json']));
    const logIn = async (who: typeof admin) => {
      const headers = { 'content-type': 'application/json' };
      const url = `${endpoints.identity}/auth/tokens`;
      const answer = await request(url, { method: 'POST', headers, body: loginBody(who) });
      await answer.body.dump();
      return String(answer.headers['x-subject-token']);
    };
    return new Tenant({
      random,
      api: endpoints.identity.replace(/\/v3$/, ''),
      account: `${new URL(endpoints.swift).origin}/v1/AUTH_${created.project_id}`,
      tokens: { own: await logIn(user), admin: await logIn(admin) },
      client: new S3Client(endpoints.s3, created.s3),
    });
  }

  async s3(
    method: string,
    path: string,
    options: Omit<Options, 'body'> & { body?: Buffer | string } = {},
  ): Promise<Answer> {
    const { status, body, headers } = await this.client.send({ method, path, ...options });
    const text = body.toString();
    if (status >= 300) expect(text, `${method} ${path}`).toContain('<Code>QuotaExceeded<');
    return { isAccepted: status < 300, text, headers };
  }

  swift(method: string, path: string, options: Options = {}): Promise<Answer> {
    return this.send(method, this.account + path, options);
  }

  image(method: string, path: string, body?: Options['body']): Promise<Answer> {
    const type = typeof body === 'string' ? 'application/json' : 'application/octet-stream';
    const options = body === undefined ? {} : { headers: { 'content-type': type }, body };
    return this.send(method, `${this.api}/image/v2${path}`, options);
  }

  async setQuota(bytes: number): Promise<void> {
    const headers = { 'x-auth-token': this.tokens.admin, 'x-account-quota-bytes': String(bytes) };
    expect((await this.swift('POST', '', { headers })).isAccepted).toBe(true);
  }

  private async send(method: string, url: string, { headers, body }: Options): Promise<Answer> {
    const isWhole = body === undefined || typeof body === 'string' || Buffer.isBuffer(body);
    const answer = await request(url, {
      method: method as 'GET',
      headers: { 'x-auth-token': this.tokens.own, ...headers },
      body: isWhole ? (body ?? null) : Readable.from(body),
    }).catch((error: NodeJS.ErrnoException) => {
      // A refusal closes the connection, perhaps while the body is still being sent.
      if (method === 'PUT' && ['EPIPE', 'ECONNRESET'].includes(error.code ?? '')) return undefined;
      throw error;
    });
    if (answer === undefined) return { isAccepted: false, text: '', headers: {} };
    const [status, text] = [answer.statusCode, await answer.body.text()];
    if (status >= 300) expect(status, `${method} ${url}: ${text}`).toBe(413);
    return { isAccepted: status < 300, text, headers: answer.headers };
  }
}
