/** The sweep's cloud: two teams with one resource of each kind, and unrelated users. */

import { Pool } from 'undici';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../../support/cloud.ts';
import type { Call, Ids, Json, SweepResponse } from './calls.ts';
import { fixtures } from './fixtures.ts';
import { stackOf } from './stack.ts';

/** A canary in the names of the first team's resources. No other caller may see it. */
export const canaryWord = 'canary-7f3a';

export interface Team {
  readonly name: string;
  readonly projectId: string;
  readonly userId: string;
  readonly token: string;
  readonly ids: Ids;
}

export interface Client {
  call(call: Call): Promise<SweepResponse>;
  close(): Promise<void>;
}

export function openClient(origin: string, connections = 16): Client {
  // No timeout, because a burst's responses can take long.
  const pool = new Pool(origin, { connections, headersTimeout: 0 });
  return {
    call: async ({ method, path, token, body, headers }) => {
      const answer = await pool.request({
        method: method as 'GET',
        path,
        headers: {
          'openstack-api-version': 'compute latest,volume latest',
          ...(token === undefined ? {} : { 'x-auth-token': token }),
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
          ...headers,
        },
        ...(body === undefined
          ? {}
          : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
      });
      const text = await answer.body.text();
      return { status: answer.statusCode, text, json: parsed(text), headers: answer.headers };
    },
    close: () => pool.close(),
  };
}

/** Services return an ID, a name, an access key, or a URL that ends with the ID. */
function idIn(created: Json): string {
  const { id = created.alarm_id ?? created.access ?? created.name } = created;
  if (id !== undefined) return String(id);
  const [, address] = Object.entries(created).find(([name]) => name.endsWith('_ref')) ?? [];
  return String(address).split('/').at(-1) ?? '';
}

function parsed(text: string): Json {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? { ...value } : {};
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}

export class SweepCloud {
  readonly client: Client;
  private readonly admin: CloudInfo['admin'];
  private root = '';
  private shared: Ids = {};

  constructor(client: Client, { admin }: CloudInfo) {
    this.client = client;
    this.admin = admin;
  }

  async open(suffix = ''): Promise<void> {
    const { username, password, project } = this.admin;
    this.root = await this.logIn(username, password, projectScope(project));
    const external = await this.make({
      method: 'GET',
      path: '/network/v2.0/networks?router:external=true',
    });
    const [network] = external.json.networks as Json[];
    const [trustee] = (await this.make({ method: 'GET', path: `/v3/users?name=${username}` })).json
      .users as Json[];
    this.shared = {
      external: String(network?.id),
      trustee: String(trustee?.id),
      nobody: await this.create('/v3/projects', 'project', { name: `nobody${suffix}` }),
      bootable: await this.bootable(),
    };
  }

  /** An image that every team may start servers from. */
  private async bootable(): Promise<string> {
    const body = {
      name: 'all',
      container_format: 'bare',
      disk_format: 'raw',
      visibility: 'public',
    };
    const { json } = await this.make({ method: 'POST', path: '/image/v2/images', body });
    const headers = { 'content-type': 'application/octet-stream' };
    const path = `/image/v2/images/${json.id}/file`;
    await this.make({ method: 'PUT', path, headers, body: 'x'.repeat(65_536) });
    return String(json.id);
  }

  get bootableId(): string {
    return this.shared.bootable ?? '';
  }

  /** Throws on an error, because a sweep with missing resources would prove nothing. */
  async make(call: Call): Promise<SweepResponse> {
    const answer = await this.client.call({ token: this.root, ...call });
    if (answer.status >= 300)
      throw new Error(`${call.method} ${call.path}: ${answer.status} ${answer.text.slice(0, 300)}`);
    return answer;
  }

  async create(path: string, member: string, fields: Json, token = this.root): Promise<string> {
    const { json } = await this.make({ method: 'POST', path, token, body: { [member]: fields } });
    return String((json[member] as Json | undefined)?.id);
  }

  async grant(scope: string, userId: string, role: string): Promise<void> {
    const roles = await this.make({ method: 'GET', path: `/v3/roles?name=${role}` });
    const [match] = roles.json.roles as Json[];
    await this.make({ method: 'PUT', path: `/v3/${scope}/users/${userId}/roles/${match?.id}` });
  }

  async logIn(name: string, password: string, scope?: unknown, domain = 'Default') {
    const user = { name, password, domain: { name: domain } };
    return await this.proven({ methods: ['password'], password: { user } }, scope);
  }

  async proven(identity: Json, scope?: unknown): Promise<string> {
    const auth = { identity, ...(scope === undefined ? {} : { scope }) };
    const path = '/v3/auth/tokens';
    const { status, text, headers } = await this.client.call({
      method: 'POST',
      path,
      body: { auth },
    });
    if (status !== 201) throw new Error(`log-in: ${status} ${text}`);
    return String(headers['x-subject-token']);
  }

  async owner(token: string): Promise<{ readonly id: string }> {
    const headers = { 'x-subject-token': token };
    const { json } = await this.make({ method: 'GET', path: '/v3/auth/tokens', headers });
    return (json.token as { readonly user: { readonly id: string } }).user;
  }

  /** Creates a project with a member and one resource of each kind. */
  async team(name: string, word: string): Promise<Team> {
    const projectId = await this.create('/v3/projects', 'project', { name });
    const user = { name, password: name, default_project_id: projectId };
    const userId = await this.create('/v3/users', 'user', user);
    await this.grant(`projects/${projectId}`, userId, 'member');
    const token = await this.logIn(name, name, projectScope(name));
    const ids: Record<string, string> = {
      projects: projectId,
      users: userId,
      'quota-sets': projectId,
      quotas: projectId,
      domains: 'default',
      v3: projectId,
      stores: 'pileus',
      resource: 'generic',
      ...this.shared,
    };
    for (const { path, member, key, fields, settle } of fixtures) {
      const inner = fields({ ids, name: `${word}-${key}`, projectId, userId });
      const body = member === '' ? inner : { [member]: inner };
      const at = path.replace(/:(\w+)/g, (_, param: string) => ids[param] ?? param);
      const { json } = await this.make({ method: 'POST', path: at, token, body });
      ids[key] = idIn((json[member] ?? json.credential ?? json) as Json);
      if (settle !== undefined) await this.settled(settle(ids), member, token);
    }
    const ofStack = await stackOf(this, { word, token, ids });
    return { name, projectId, userId, token, ids: { ...ids, ...ofStack } };
  }

  private async settled(path: string, member: string, token: string): Promise<void> {
    const statusIn = ({ json }: SweepResponse) =>
      String((json[member] as Json | undefined)?.status).toLowerCase();
    const answer = await until(
      () => this.make({ method: 'GET', path, token }),
      (one) => ['active', 'available', 'error'].includes(statusIn(one)),
    );
    if (statusIn(answer) === 'error') throw new Error(`${path}: ${answer.text}`);
  }
}

export const projectScope = (name: string) => ({ project: { name, domain: { id: 'default' } } });
