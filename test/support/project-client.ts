/** An administrator's HTTP client for a test cloud's OpenStack APIs. It survives restarts. */

import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { TestCloud } from './cloud.ts';
import { Keystone } from './keystone.ts';

type Json = Readonly<Record<string, unknown>>;

export class ProjectClient {
  private readonly cloud: TestCloud;
  private token: string | undefined;

  constructor(cloud: TestCloud) {
    this.cloud = cloud;
  }

  /** `path` includes the service, as in `/compute/v2.1/servers`. Throws for any error. */
  async call<T = Json>(
    method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
    path: string,
    body?: Json | Buffer,
  ): Promise<T> {
    const base = this.cloud.info.endpoints.identity.replace(/\/v3$/, '');
    this.token ??= (await Keystone.open(this.cloud.info)).token;
    const answer = await request(base + path, {
      method,
      headers: {
        'x-auth-token': this.token,
        ...(body === undefined
          ? {}
          : {
              'content-type': Buffer.isBuffer(body)
                ? 'application/octet-stream'
                : 'application/json',
            }),
        'openstack-api-version': 'compute 2.90,volume 3.59',
      },
      ...(body === undefined ? {} : { body: Buffer.isBuffer(body) ? body : JSON.stringify(body) }),
    });
    const text = await answer.body.text();
    if (answer.statusCode >= 400)
      throw new Error(`${method} ${path}: ${answer.statusCode} ${text}`);
    return (text === '' ? {} : JSON.parse(text)) as T;
  }

  /** Creates a raw image, and returns its id once it is active. */
  async uploadImage(name: string, content: Buffer): Promise<string> {
    const image = { name, disk_format: 'raw', container_format: 'bare' };
    const { id } = await this.call<{ id: string }>('POST', '/image/v2/images', image);
    await this.call('PUT', `/image/v2/images/${id}/file`, content);
    await until(
      () => this.call('GET', `/image/v2/images/${id}`),
      ({ status }) => status === 'active',
    );
    return id;
  }

  /** Like `call`, but undefined if the cloud is unreachable or returns an error. */
  async attempt<T = Json>(...args: Parameters<ProjectClient['call']>): Promise<T | undefined> {
    try {
      return await this.call<T>(...args);
    } catch (error) {
      // The caller verifies the final state afterwards.
      if (error instanceof Error) return undefined;
      throw error;
    }
  }
}
