/** A key outlives its consumers while a stored disk or image has inherited it. */
import { expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { testKeys } from '../../block-gateway/testing/volumes-fixture.ts';
import { projects, startSecretCloud } from '../../core/secret/testing/cloud.ts';
import { keepingUsedKeys, listKeyUsers } from '../../server/control-plane/volumes/key-users.ts';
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

test("the last copy of an operator's key is destroyed only after its volumes", async () => {
  const { volumes } = await gatewayOver(new MemoryStore(), testKeys);
  onTestFinished(() => volumes.close());
  const encryption = { keyId: 'mine', cipher: 'aes-256-xts' } as const;
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 4096, encryption });
  async function* lost() {
    const key = { resource: 'key', id: 'mine', kind: 'unknown', detail: '' } as const;
    yield { ...key, delete: async () => 'destroyed' };
  }
  const parts = { volumes, identity: { projectIds: async () => ['p'] }, images: undefined };
  const { value: key } = await keepingUsedKeys(lost(), parts)[Symbol.asyncIterator]().next();
  await expect(key?.delete?.()).rejects.toThrow(withCode('key-in-use'));
  await volumes.delete(id);
  expect(await key?.delete?.()).toBe('destroyed');
});
