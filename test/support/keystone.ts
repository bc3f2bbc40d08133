/** Creates the projects, users and roles that external suites need. */
import { request } from '#common/testing/http';
import type { CloudInfo } from './cloud.ts';
import { loginBody } from './login-body.ts';

export interface KeystoneUserSpec {
  readonly project: string;
  readonly name: string;
  readonly password: string;
  readonly role: string;
  /** The domain's name. The default domain if absent. */
  readonly domain?: string;
}

type Json = Readonly<Record<string, unknown>>;

export class Keystone {
  private readonly url: string;
  readonly token: string;

  private constructor(url: string, token: string) {
    this.url = url;
    this.token = token;
  }

  static async open({ endpoints, admin }: CloudInfo): Promise<Keystone> {
    const answer = await request(`${endpoints.identity}/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: loginBody(admin),
    });
    await answer.body.dump();
    return new Keystone(endpoints.identity, String(answer.headers['x-subject-token']));
  }

  /** Returns the ID of the named resource, and creates it if necessary. */
  async ensure(
    kind: 'role' | 'domain' | 'project' | 'user',
    name: string,
    more: Json = {},
  ): Promise<string> {
    const domain = typeof more.domain_id === 'string' ? `&domain_id=${more.domain_id}` : '';
    const existing = (await this.call(
      'GET',
      `/${kind}s?name=${encodeURIComponent(name)}${domain}`,
    )) as Record<string, { id: string }[]>;
    const [present] = existing[`${kind}s`] ?? [];
    if (present !== undefined) return present.id;
    const created = (await this.call('POST', `/${kind}s`, { [kind]: { name, ...more } })) as Record<
      string,
      { id: string }
    >;
    const { id } = created[kind] ?? {};
    if (id === undefined) throw new Error(`no ${kind} ${name}: ${JSON.stringify(created)}`);
    return id;
  }

  async ensureUser({ project, name, password, role, domain }: KeystoneUserSpec) {
    const domainId = domain === undefined ? 'default' : await this.ensure('domain', domain);
    const scope = { domain_id: domainId };
    const projectId = await this.ensure('project', project, scope);
    const userId = await this.ensure('user', name, { ...scope, password });
    const roleId = await this.ensure('role', role);
    await this.call('PUT', `/projects/${projectId}/users/${userId}/roles/${roleId}`);
    return { projectId, userId };
  }

  async createS3Key(user: KeystoneUserSpec) {
    const { projectId, userId } = await this.ensureUser(user);
    const path = `/users/${userId}/credentials/OS-EC2`;
    const { credential } = (await this.call('POST', path, { tenant_id: projectId })) as {
      credential: { access: string; secret: string };
    };
    return { projectId, ...credential };
  }

  private async call(method: 'GET' | 'POST' | 'PUT', path: string, body?: Json): Promise<unknown> {
    const answer = await request(this.url + path, {
      method,
      headers: { 'x-auth-token': this.token, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await answer.body.text();
    if (answer.statusCode >= 400)
      throw new Error(`${method} ${path}: ${answer.statusCode} ${text}`);
    return text === '' ? {} : JSON.parse(text);
  }
}
