/** The OpenStack APIs as the administrator, at whichever machine serves. */
import { fetch } from '#common/testing/http';
import type { CloudInfo } from '../../support/cloud.ts';
import { loginBody } from '../../support/login-body.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';

export class CloudApi {
  private readonly machines: TestMachines;
  private readonly info: CloudInfo;
  private token: string | undefined;

  constructor(machines: TestMachines, info: CloudInfo) {
    this.machines = machines;
    this.info = info;
  }

  /** `path` begins with the service. A buffer is sent as it is. */
  async call<T>(method: string, path: string, body?: object): Promise<T> {
    const base = await this.findBase();
    this.token ??= await this.logIn(base);
    const isBytes = Buffer.isBuffer(body);
    const answer = await fetch(base + path, {
      method,
      signal: AbortSignal.timeout(120_000),
      headers: {
        'x-auth-token': this.token,
        'content-type': isBytes ? 'application/octet-stream' : 'application/json',
        'openstack-api-version': 'compute 2.90,volume 3.59',
      },
      body: isBytes ? new Uint8Array(body) : (JSON.stringify(body) ?? null),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    return JSON.parse(text || '{}') as T;
  }

  async create(kind: string, values: object): Promise<Record<string, string>> {
    const path = `/network/v2.0/${kind.replaceAll('_', '-')}s`;
    const created = await this.call<Record<string, Record<string, string>>>('POST', path, {
      [kind]: values,
    });
    return created[kind] ?? {};
  }

  /** The first machine that reaches the control plane. */
  private async findBase(): Promise<string> {
    const { port } = new URL(this.info.endpoints.identity);
    const found = new AbortController();
    const signal = AbortSignal.any([found.signal, AbortSignal.timeout(90_000)]);
    const probes = this.machines.all.map(async ({ address }) => {
      const base = `http://${address}:${port}`;
      const answer = await fetch(`${base}/v3`, { signal });
      const text = await answer.text();
      if (!answer.ok) throw new Error(`${base}: ${text}`);
      return base;
    });
    return await Promise.any(probes).finally(() => found.abort());
  }

  private async logIn(base: string): Promise<string> {
    const answer = await fetch(`${base}/v3/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: loginBody(this.info.admin),
    });
    const [text, token] = [await answer.text(), answer.headers.get('x-subject-token')];
    if (token === null) throw new Error(`login: ${text}`);
    return token;
  }
}
