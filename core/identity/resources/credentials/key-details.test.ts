import ssh2 from 'ssh2';
import { expect, onTestFinished, test } from 'vitest';
import { adminToken, call, textAt } from '../../testing/client.ts';
import { startTestCloud } from '../../testing/cloud.ts';
import { shiftedClock } from '../../testing/shifted-clock.ts';

test('an EC2 key has a name and a creation date, and stays listed when it has expired', async () => {
  const clock = shiftedClock();
  const cloud = await startTestCloud({ clock });
  onTestFinished(() => cloud.close());
  const user = await cloud.identity.createUser({
    project: 'p',
    name: 'ann',
    password: 'p',
    s3: false,
  });
  const path = `/v3/users/${user.userId}/credentials/OS-EC2`;
  const token = await adminToken(cloud);
  const create = (expires_at: string) =>
    call(cloud, 'POST', path, {
      token,
      body: { tenant_id: user.projectId, name: 'ci', expires_at },
    });
  for (const wrong of ['tomorrow', '2001-01-01T00:00:00Z'])
    expect((await create(wrong)).status).toBe(400);
  const access = textAt(
    await create(new Date(Date.now() + 600_000).toISOString()),
    'credential.access',
  );
  expect(await cloud.identity.s3Secret(access)).toMatchObject({ expiresAtUs: expect.any(Number) });
  clock.skip(601);
  expect(await cloud.identity.s3Secret(access)).toBeUndefined();
  const time = expect.stringMatching(/^\d{4}-.*Z$/);
  expect((await call(cloud, 'GET', path, { token })).body).toMatchObject({
    credentials: [{ name: 'ci', created_at: time, expires_at: time, last_used_at: null }],
  });
});

test('an SSH key is its user’s alone, and nobody sees or chooses its secret or its name', async () => {
  const cloud = await startTestCloud();
  onTestFinished(() => cloud.close());
  const token = await adminToken(cloud);
  const ssh_public_key = ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 }).public;
  const add = async (name: string) => {
    const user = await cloud.identity.createUser({ project: name, name, password: 'p', s3: false });
    const body = { tenant_id: user.projectId, ssh_public_key };
    return await call(cloud, 'POST', `/v3/users/${user.userId}/credentials/OS-EC2`, {
      token,
      body,
    });
  };
  const [added, other] = [await add('ann'), await add('bob')];
  for (const reply of [added, other]) {
    const access = expect.stringMatching(`\\.${textAt(reply, 'credential.user_id')}$`);
    expect(reply.body).toMatchObject({ credential: { secret: null, access } });
  }
  const send = (method: 'POST' | 'PATCH', id: string, credential: object) =>
    call(cloud, method, `/v3/credentials${id && `/${id}`}`, { token, body: { credential } });
  const blob = JSON.stringify({ access: textAt(added, 'credential.access'), secret: 'chosen' });
  const project_id = textAt(other, 'credential.tenant_id');
  const id = textAt(added, 'credential.credential_id');
  const opaque = textAt(
    await send('POST', '', { type: 'text', blob, project_id }),
    'credential.id',
  );
  const replies = [
    await send('POST', '', { type: 'ec2', blob, project_id }),
    await send('PATCH', opaque, { type: 'ec2' }),
    await send('PATCH', id, { blob }),
    await send('PATCH', id, { type: 'ec2-suspended' }),
  ];
  expect(replies.map(({ status }) => status)).toEqual([400, 400, 400, 200]);
});

test('a suspended key stays listed and keeps its name, until it is resumed or deleted', async () => {
  const cloud = await startTestCloud();
  onTestFinished(() => cloud.close());
  const { identity } = cloud;
  const user = await identity.createUser({ project: 'p', name: 'ann', password: 'p', s3: true });
  const access = user.s3?.accessKey ?? '';
  const token = await adminToken(cloud);
  const path = `/v3/users/${user.userId}/credentials/OS-EC2`;
  expect(await identity.operator.setKeySuspended(access, true)).toMatchObject({ user: 'ann' });
  expect(await identity.s3Secret(access)).toBeUndefined();
  expect(await identity.operator.listKeys('ann')).toMatchObject([{ is_suspended: true }]);
  const listed = await call(cloud, 'GET', path, { token });
  expect(listed.body).toMatchObject({ credentials: [{ access, is_suspended: true }] });
  const blob = JSON.stringify({ access, secret: 'another' });
  const again = { token, body: { credential: { type: 'ec2', blob, project_id: user.projectId } } };
  expect((await call(cloud, 'POST', '/v3/credentials', again)).status).toBe(409);
  const credential = `/v3/credentials/${textAt(listed, 'credentials.0.credential_id')}`;
  const setType = (type: string) =>
    call(cloud, 'PATCH', credential, { token, body: { credential: { type } } });
  await setType('ec2');
  expect(await identity.s3Secret(access)).toBeDefined();
  await setType('ec2-suspended');
  expect(await identity.s3Secret(access)).toBeUndefined();
  await identity.operator.deleteKey('ann', access);
  expect(await identity.operator.setKeySuspended(access, false)).toBeUndefined();
});

test('an application credential sees the secrets of its own keys only', async () => {
  const cloud = await startTestCloud();
  onTestFinished(() => cloud.close());
  const account = { project: 'p', name: 'ann', password: 'p', s3: false };
  const { userId, projectId } = await cloud.identity.createUser(account);
  const login = (await cloud.identity.authenticatePassword('p:ann', 'p'))?.token ?? '';
  const made = await call(cloud, 'POST', `/v3/users/${userId}/application_credentials`, {
    token: login,
    body: {
      application_credential: { name: 'c', roles: [{ name: 'reader' }], unrestricted: true },
    },
  });
  const [id, secret] = ['id', 'secret'].map((name) =>
    textAt(made, `application_credential.${name}`),
  );
  const identity = { methods: ['application_credential'], application_credential: { id, secret } };
  const issued = await call(cloud, 'POST', '/v3/auth/tokens', { body: { auth: { identity } } });
  const token = String(issued.headers['x-subject-token']);
  const keys = `/v3/users/${userId}/credentials/OS-EC2`;
  const create = (by: string) =>
    call(cloud, 'POST', keys, { token: by, body: { tenant_id: projectId } });
  const [full, bound] = [await create(login), await create(token)];
  for (const path of [keys, '/v3/credentials']) {
    const listed = JSON.stringify((await call(cloud, 'GET', path, { token })).body);
    expect(listed).toContain(textAt(full, 'credential.access'));
    expect(listed).not.toContain(textAt(full, 'credential.secret'));
    expect(listed).toContain(textAt(bound, 'credential.secret'));
  }
});
