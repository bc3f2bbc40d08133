/** An administrator's client for the volume API. */
import { fetch } from '#common/testing/http';
import type { TestCloud } from './cloud.ts';
import { loginBody } from './login-body.ts';

export interface VolumeApiResponse {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  readonly body: any;
}

export class VolumeApi {
  private readonly cloud: Pick<TestCloud, 'info'>;
  readonly token: string;
  readonly project: string;

  static async open(
    cloud: Pick<TestCloud, 'info'>,
    project = cloud.info.admin.project,
  ): Promise<VolumeApi> {
    const response = await fetch(`${cloud.info.endpoints.identity}/auth/tokens`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: loginBody({ ...cloud.info.admin, project }),
    });
    const token = response.headers.get('x-subject-token');
    const text = await response.text();
    if (token === null) throw new Error(`no token: ${response.status} ${text}`);
    return new VolumeApi(cloud, token, JSON.parse(text).token.project.id);
  }

  private constructor(cloud: Pick<TestCloud, 'info'>, token: string, project: string) {
    this.cloud = cloud;
    this.token = token;
    this.project = project;
  }

  /** `path` is relative to `/v3`. */
  async call(method: string, path: string, body?: object): Promise<VolumeApiResponse> {
    const origin = new URL(this.cloud.info.endpoints.volume).origin;
    const response = await fetch(`${origin}/volume/v3${path}`, {
      method,
      headers: {
        'X-Auth-Token': this.token,
        'OpenStack-API-Version': 'volume 3.70',
        ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
      },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    return { status: response.status, body: text === '' ? {} : JSON.parse(text) };
  }

  /** Like `call`, for a request that must succeed. */
  async ok(method: string, path: string, body?: object): Promise<VolumeApiResponse['body']> {
    const answer = await this.call(method, path, body);
    if (answer.status < 300) return answer.body;
    throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(answer.body)}`);
  }
}
