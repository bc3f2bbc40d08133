/** A user in a separate project, who sends the oversized requests. */
import { fetch } from '#common/testing/http';
import type { MeteringRequest } from '../../../../cloud/metering/testing/oversized.ts';
import type { OversizedRequest } from '../../../../cloud/orchestration/testing/oversized.ts';
import type { TestCloud } from '../../../support/cloud.ts';
import { Keystone } from '../../../support/keystone.ts';

/** Its path begins with the service. */
export interface OversizedCall extends MeteringRequest {
  readonly token?: string;
}

export const toMetering = (request: MeteringRequest): OversizedCall => ({
  ...request,
  path: `/metric${request.path}`,
});

const json = (path: string, body: unknown): OversizedCall => ({
  method: 'POST',
  path,
  type: 'application/json',
  body: JSON.stringify(body),
});

export async function openProjectUser(cloud: TestCloud) {
  const { origin } = new URL(cloud.info.endpoints.identity);
  const user = { name: 'member', password: 'a long enough password' };
  await (await Keystone.open(cloud.info)).ensureUser({
    ...user,
    project: 'tenant',
    role: 'member',
  });
  let own = '';
  const send = async ({ method, path, type, body, token = own }: OversizedCall) => {
    const response = await fetch(origin + path, {
      method,
      body: typeof body === 'object' ? new Uint8Array(body) : (body ?? null),
      headers: { ...(token && { 'X-Auth-Token': token }), ...(type && { 'Content-Type': type }) },
    });
    return {
      status: response.status,
      headers: response.headers,
      bytes: Buffer.from(await response.arrayBuffer()),
    };
  };
  const logIn = async (auth: object) => {
    const { headers, bytes } = await send({ ...json('/v3/auth/tokens', { auth }), token: '' });
    return { ...JSON.parse(String(bytes)).token, id: headers.get('x-subject-token') };
  };
  const domain = { id: 'default' };
  const token = await logIn({
    identity: { methods: ['password'], password: { user: { ...user, domain } } },
    scope: { project: { name: 'tenant', domain } },
  });
  own = token.id;
  return {
    send,
    toStacks: ({ method, path, body }: OversizedRequest): OversizedCall => {
      const whole = `/orchestration/v1/${token.project.id}${path}`;
      return method === 'GET' ? { method, path: whole } : json(whole, body);
    },
    /** A long path, with a credential whose access rules have many wildcards. */
    pastAccessRules: async (): Promise<OversizedCall> => {
      const access_rules = Array.from({ length: 100 }, (_, at) => ({
        service: 'compute',
        method: 'GET',
        path: `/${'**a'.repeat(70)}z${at}`,
      }));
      const path = `/v3/users/${token.user.id}/application_credentials`;
      const created = await send(
        json(path, { application_credential: { name: 'rules', access_rules } }),
      );
      const { id, secret } = JSON.parse(String(created.bytes)).application_credential;
      const identity = {
        methods: ['application_credential'],
        application_credential: { id, secret },
      };
      return {
        method: 'GET',
        path: `/compute/v2.1/servers/${'a'.repeat(4_000)}`,
        token: (await logIn({ identity })).id,
      };
    },
  };
}

export type ProjectUser = Awaited<ReturnType<typeof openProjectUser>>;
