/** What a guest gets from the keys and user data that people send. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { updateRows } from '#core/state';
import { ec2MetaData, metaData } from '../metadata/documents.ts';
import type { ComputeTables } from '../tables.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';
import { containerSpec } from './container-spec.ts';

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';
let cloud: ComputeCloud;
let id: string;

const create = (more = {}) =>
  cloud.call('admin', 'POST', '/servers', {
    server: { name: 'one', flavorRef: '1', imageRef: imageId, ...more },
  });

beforeAll(async () => {
  cloud = await startComputeCloud();
  id = (await create()).body.server.id;
  await cloud.settled();
});
afterAll(() => cloud.close());

test('a key is stored without its byte order mark', async () => {
  const keypair = { name: 'saved', public_key: `\ufeff${key}\r\n` };
  const { body } = await cloud.call('admin', 'POST', '/os-keypairs', { keypair });
  expect(body.keypair.public_key).toBe(`${key}\r\n`);
});

test('a key that was stored with the mark reaches the guest without it', async () => {
  const db = cloud.state.db.$extendTables<ComputeTables>();
  await updateRows(db, 'compute_server', { id }, { key_name: 'old', key_data: `\ufeff${key}\r\n` });
  const server = await db.selectFrom('compute_server').selectAll().executeTakeFirstOrThrow();
  const guest = { server, ports: [], disks: [], tags: new Map() };
  const line = `${key}\n`;
  expect(metaData(guest)).toMatchObject({ public_keys: { old: line }, keys: [{ data: line }] });
  expect(ec2MetaData(guest)).toMatchObject({ 'public-keys': { 0: { 'openssh-key': line } } });
  expect(containerSpec(server).publicKey).toBe(key);
});

test('a new or rebuilt server is refused a cloud-config that it would ignore', async () => {
  const user_data = btoa('#cloud-config\nruncmd:\n\t- id\n');
  const rebuild = { imageRef: imageId, user_data };
  for (const { status, body } of [
    await create({ user_data }),
    await cloud.call('admin', 'POST', `/servers/${id}/action`, { rebuild }),
  ])
    expect([status, body.badRequest.message]).toEqual([400, expect.stringContaining('line 3')]);
});
