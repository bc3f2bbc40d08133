/** A disabled user or a revoked token is refused at every endpoint from the next request on. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import aws4 from 'aws4';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { TestCloud } from '../support/cloud.ts';
import { startSimulated } from '../support/light-clouds.ts';

let cloud: TestCloud;
let admin: string;
beforeAll(async () => {
  cloud = await startSimulated('revocation');
  const { username, password } = cloud.info.admin;
  admin = await tokenOf(username, password, 'admin');
});
afterAll(() => cloud.remove());

const identity = (method: string, path: string, token: string, body?: unknown) =>
  fetch(`${cloud.info.endpoints.identity}${path}`, {
    method,
    headers: { 'x-auth-token': token, 'content-type': 'application/json' },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });

async function tokenOf(name: string, password: string, project: string): Promise<string> {
  const domain = { id: 'default' };
  const auth = {
    identity: { methods: ['password'], password: { user: { name, password, domain } } },
    scope: { project: { name: project, domain } },
  };
  const answer = await identity('POST', '/auth/tokens', '', { auth });
  const token = answer.headers.get('x-subject-token');
  if (token === null) throw new Error(`no token: ${answer.status} ${await answer.text()}`);
  return token;
}

interface User {
  readonly id: string;
  readonly token: string;
  readonly projectId: string;
  readonly key: { readonly accessKeyId: string; readonly secretAccessKey: string };
}

async function newUser(name: string): Promise<User> {
  const created = await identity('POST', '/users', admin, {
    user: { name, password: 's3same-word' },
  });
  const { user } = (await created.json()) as { user: { id: string } };
  const demo = await idOf('/projects?name=demo', 'projects');
  const role = await idOf('/roles?name=member', 'roles');
  await identity('PUT', `/projects/${demo}/users/${user.id}/roles/${role}`, admin);
  const token = await tokenOf(name, 's3same-word', 'demo');
  const pair = await identity('POST', `/users/${user.id}/credentials/OS-EC2`, token, {
    tenant_id: demo,
  });
  const { credential } = (await pair.json()) as { credential: { access: string; secret: string } };
  const key = { accessKeyId: credential.access, secretAccessKey: credential.secret };
  return { id: user.id, token, projectId: demo, key };
}

async function idOf(path: string, collection: string): Promise<string> {
  const found = (await (await identity('GET', path, admin)).json()) as Record<
    string,
    { id: string }[]
  >;
  return found[collection]?.[0]?.id ?? '';
}

/** The response status for this user at each endpoint that accepts tokens. */
async function byToken({ token, projectId, id }: User): Promise<Record<string, number>> {
  const { swift, image } = cloud.info.endpoints as Record<string, string>;
  const headers = { 'x-auth-token': token };
  const urls = {
    swift: `${swift}/AUTH_${projectId}`,
    image: `${image}/v2/images`,
    identity: `${cloud.info.endpoints.identity}/users/${id}/projects`,
  };
  const answers: Record<string, number> = {};
  for (const [name, url] of Object.entries(urls))
    answers[name] = (await fetch(url, { headers })).status;
  return answers;
}

const byKey = async (user: User) => (await listBuckets(user)).status;

function listBuckets({ key }: User): Promise<Response> {
  const { s3 } = cloud.info.endpoints;
  const { host } = new URL(s3);
  const request = { host, path: '/', service: 's3', region: 'RegionOne', headers: { host } };
  const { headers } = aws4.sign(request, key);
  return fetch(s3, { headers: { ...headers } as Record<string, string> });
}

const good = { swift: 204, image: 200, identity: 200 };
const refused = { swift: 401, image: 401, identity: 401 };

it('S3 and Swift return 503 while their copy of identity data is missing, and then recover', async () => {
  const user = await newUser('dan');
  const account = `${cloud.info.endpoints.swift}/AUTH_${user.projectId}`;
  const listContainers = () => fetch(account, { headers: { 'x-auth-token': user.token } });
  for (const request of [() => listBuckets(user), listContainers]) {
    const failures = new Set<string>();
    const hasRecovered = async () => {
      // Repeats until a request has failed, because the control plane soon rewrites the copy.
      if (failures.size === 0)
        fs.rmSync(join(cloud.data, 'state', 'identity.copy'), { force: true });
      const { ok, status, headers } = await request();
      if (!ok) failures.add(`${status}, retry after ${headers.get('retry-after')}`);
      return ok && failures.size > 0;
    };
    await until(async () => expect(await hasRecovered()).toBe(true));
    expect([...failures]).toEqual(['503, retry after 1']);
  }
});

describe('from the next request on', () => {
  it('a revoked token is refused at every endpoint, and other tokens still work', async () => {
    const user = await newUser('ann');
    expect(await byToken(user)).toEqual(good);
    await fetch(`${cloud.info.endpoints.identity}/auth/tokens`, {
      method: 'DELETE',
      headers: { 'x-auth-token': user.token, 'x-subject-token': user.token },
    });
    expect(await byToken(user)).toEqual(refused);
    expect(await byKey(user)).toBe(200);
    const again = await tokenOf('ann', 's3same-word', 'demo');
    expect(await byToken({ ...user, token: again })).toEqual(good);
  });

  it('a disabled user is refused at every endpoint, by token and by S3 key', async () => {
    const user = await newUser('bob');
    expect(await byToken(user)).toEqual(good);
    expect(await byKey(user)).toBe(200);
    await identity('PATCH', `/users/${user.id}`, admin, { user: { enabled: false } });
    expect(await byToken(user)).toEqual(refused);
    expect(await byKey(user)).toEqual(403);
  });

  it('a user without a role or with a disabled project is refused at every endpoint', async () => {
    const user = await newUser('cat');
    const role = await idOf('/roles?name=member', 'roles');
    const grant = `/projects/${user.projectId}/users/${user.id}/roles/${role}`;
    await identity('DELETE', grant, admin);
    expect(await byToken(user)).toEqual(refused);
    await identity('PUT', grant, admin);
    const again = { ...user, token: await tokenOf('cat', 's3same-word', 'demo') };
    expect(await byToken(again)).toEqual(good);
    await identity('PATCH', `/projects/${user.projectId}`, admin, { project: { enabled: false } });
    expect(await byToken(again)).toEqual(refused);
    expect(await byKey(again)).toEqual(403);
  });
});
