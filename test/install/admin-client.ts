/** The administrator's client for every API, with requests that work in all releases. */
import { fetch } from '#common/testing/http';
import type { CloudInfo } from '../support/cloud.ts';
import { loginBody } from '../support/login-body.ts';

interface Catalog {
  readonly token: {
    readonly catalog: readonly { type: string; endpoints: { interface: string; url: string }[] }[];
  };
}

export class AdminClient {
  private readonly token: string;
  private readonly urls: ReadonlyMap<string, string>;

  private constructor(token: string, urls: ReadonlyMap<string, string>) {
    this.token = token;
    this.urls = urls;
  }

  static async open({ endpoints, admin }: CloudInfo): Promise<AdminClient> {
    const answer = await fetch(`${endpoints.identity}/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: loginBody(admin),
    });
    const { token } = (await answer.json()) as Catalog;
    const urls = token.catalog.map(({ type, endpoints: all }): [string, string] => [
      type,
      all.find((one) => one.interface === 'public')?.url ?? '',
    ]);
    return new AdminClient(answer.headers.get('x-subject-token') ?? '', new Map(urls));
  }

  request(service: string, method: string, path: string, init: RequestInit = {}) {
    const url = this.urls.get(service);
    if (url === undefined) throw new Error(`no ${service} in the catalog`);
    const headers = { 'x-auth-token': this.token, ...(init.headers as Record<string, string>) };
    return fetch(`${url}${path}`, { ...init, method, headers });
  }

  /** Returns the parsed response, and fails unless it is a success. */
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  async ask(service: string, method: string, path: string, body?: object): Promise<any> {
    const headers = body === undefined ? {} : { 'content-type': 'application/json' };
    const init = { headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    const answer = await this.request(service, method, path, init);
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${service}${path}: ${answer.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  }
}
