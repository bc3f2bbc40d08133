/** Metadata definitions, loaded in the form of Glance's files and queried as dashboards do. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from '../testing/test-service.ts';

const admin = 'alpha/admin,member,reader/ann';
const bob = 'beta/member,reader/bob';
const path = '/v2/metadefs/namespaces';

const disks = {
  namespace: 'Site::Disks',
  display_name: 'Disks',
  description: 'What disks of this site can do.',
  visibility: 'public',
  protected: true,
  resource_type_associations: [
    { name: 'OS::Glance::Image' },
    { name: 'OS::Nova::Flavor', prefix: 'disk:' },
  ],
  properties: {
    speed: { title: 'Speed', type: 'string', enum: ['slow', 'quick'], default: 'slow' },
  },
  objects: [
    { name: 'Cache', properties: { size: { title: 'Size', type: 'integer', minimum: 0 } } },
  ],
  tags: [{ name: 'ssd' }],
};

let remains: ImageTestStorage;
let world: ImageTestService;
beforeAll(async () => {
  remains = await newImageTestStorage();
  world = await startImageTestService(remains);
});
afterAll(async () => {
  await world.close();
  await removeImageTestStorage(remains);
});

const call = async (who: string, method: string, to: string, body?: unknown) => {
  const { status, json } = await world.call(who, method, `${path}${to}`, { body });
  return [status, json] as const;
};

test('accepts a whole definition file, and lists it by resource type', async () => {
  expect((await call(bob, 'POST', '', disks))[0]).toBe(403);
  expect(await call(admin, 'POST', '', disks)).toMatchObject([201, { ...disks, owner: 'alpha' }]);
  expect((await call(admin, 'POST', '', disks))[0]).toBe(409);
  const one = `/${encodeURIComponent(disks.namespace)}`;
  const { speed } = disks.properties;
  expect((await call(bob, 'GET', `${one}?resource_type=OS::Nova::Flavor`))[1]).toMatchObject({
    properties: { 'disk:speed': speed },
    objects: [{ name: 'Cache', properties: { 'disk:size': { title: 'Size' } } }],
  });
  const about = async (type: string) => (await call(bob, 'GET', `?resource_types=${type}`))[1];
  expect(await about('OS::Glance::Image')).toMatchObject({
    namespaces: [{ namespace: disks.namespace }],
  });
  expect(await about('OS::Nova::Server')).toMatchObject({ namespaces: [] });
  expect((await call(admin, 'DELETE', one))[0]).toBe(403);
});

test('hides a private namespace from other projects', async () => {
  const own = { ...disks, namespace: 'Own', visibility: 'private', protected: false };
  expect((await call(admin, 'POST', '', own))[0]).toBe(201);
  expect((await call(bob, 'GET', '/Own'))[0]).toBe(404);
  expect((await call(admin, 'DELETE', '/Own'))[0]).toBe(204);
  expect((await call(admin, 'GET', '/Own'))[0]).toBe(404);
});
