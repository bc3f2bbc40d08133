/** A key outlives its consumers while a stored disk or image has inherited it. */
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { testKeys } from '../../block-gateway/testing/volumes-fixture.ts';
import { projects, startSecretCloud } from '../../cloud/secret/testing/cloud.ts';
import { listKeyUsers } from '../../server/control-plane/volumes/key-users.ts';
import { gatewayOver } from './gateway-cloud.ts';

const keyId = '9f0b7a64-2a52-4a0e-9b3e-7f2f0d9f4c11';

test.each([
  { heir: 'disk', owner: projects.one, status: 409 },
  { heir: 'image', owner: projects.one, status: 409 },
  { heir: 'disk', owner: projects.two, status: 409 },
  { heir: 'image', owner: projects.two, status: 409 },
  { heir: 'deleted disk', owner: projects.two, status: 404 },
])('deleting a released key gives $status with the $heir of $owner', async (given) => {
  const { heir, owner, status } = given;
  const { volumes } = await gatewayOver(new MemoryStore(), testKeys);
  const identity = { projectIds: async () => [projects.one, projects.two, 'service'] };
  const parts = { volumes, identity, images: { ownersOf: async () => [owner] } };
  const cloud = await startSecretCloud('sqlite', undefined, (id) => listKeyUsers(id, parts));
  onTestFinished(() => cloud.close().then(() => volumes.close()));
  const keys = cloud.forVolumes;
  const plain = { name: 'v', project: projects.one, sizeBytes: 4096 };
  await volumes.create(plain);
  const { id } = await volumes.create({ ...plain, encryption: { keyId, cipher: 'aes-256-xts' } });
  await keys.ensure({ id: keyId, name: 'key', projectId: projects.one, userId: 'user-member' });
  await keys.hold(keyId, { kind: 'volumes', id });
  const kind = heir === 'image' ? { project: 'service', sealed: true } : { project: owner };
  const clone = await volumes.create({ ...kind, name: heir, from: { volume: id } });
  if (heir === 'deleted disk') await volumes.delete(clone.id);
  await volumes.delete(id);
  await keys.release(keyId, { kind: 'volumes', id });
  expect((await cloud.call('member', 'DELETE', `/secrets/${keyId}`)).status).toBe(status);
  expect((await keys.find(keyId)) !== undefined).toBe(status === 409);
});
