/** An OpenStack API session that finds each service in the catalog, like a real client. */
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../support/cloud.ts';
import { loginBody } from '../support/login-body.ts';

// biome-ignore lint/suspicious/noExplicitAny: a parsed response has whatever shape the API gave it
type Json = any;

interface CatalogEntry {
  readonly type: string;
  readonly endpoints: readonly { readonly interface: string; readonly url: string }[];
}

export class OpenStackSession {
  readonly catalog: readonly CatalogEntry[];
  readonly projectId: string;
  private readonly token: string;

  private constructor(token: string, body: Json) {
    this.token = token;
    this.catalog = body.catalog;
    this.projectId = body.project.id;
  }

  static async open(identityUrl: string, user: CloudInfo['admin']): Promise<OpenStackSession> {
    const { username: name } = user;
    const response = await fetch(`${identityUrl}/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: loginBody(user),
    });
    const [token, text] = [response.headers.get('x-subject-token'), await response.text()];
    if (token === null) throw new Error(`The login of ${name} failed: ${response.status} ${text}`);
    return new OpenStackSession(token, JSON.parse(text).token);
  }

  /** `target` is a service type and a path, as in `compute/servers`. Throws for an error status. */
  async call(method: string, target: string, body?: object): Promise<Json> {
    const [type, ...path] = target.split('/');
    const entry = this.catalog.find((service) => service.type === type);
    const url = entry?.endpoints.find((endpoint) => endpoint.interface === 'public')?.url;
    if (url === undefined) throw new Error(`The catalog has no ${type}`);
    const isBytes = Buffer.isBuffer(body);
    const contentType = isBytes ? 'application/octet-stream' : 'application/json';
    const response = await fetch([url, ...path].join('/'), {
      method,
      headers: {
        'x-auth-token': this.token,
        'openstack-api-version': 'compute 2.90,volume 3.70',
        ...(body === undefined ? {} : { 'content-type': contentType }),
      },
      body: isBytes ? body : body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${target}: ${response.status} ${text}`);
    return response.headers.get('content-type')?.includes('json') && text !== ''
      ? JSON.parse(text)
      : text;
  }

  /** Waits until the resource has this status, and returns it. A failed resource ends the wait. */
  async untilStatus(target: string, expected: string): Promise<Json> {
    const read = async () => {
      const body = await this.call('GET', target);
      const resource = 'status' in body ? body : Object.values(body)[0];
      const status = resource.status ?? resource.stack_status;
      if (/error|failed|killed/i.test(status))
        throw new Error(`${target}: ${JSON.stringify(body)}`);
      return { resource, status };
    };
    return (await until(read, ({ status }) => status === expected)).resource;
  }
}
