/** A compromised compute host cannot use its certificate to reach other hosts' servers. */
// @needs root servers networks

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { TestCloud } from '../support/cloud.ts';
import { HostImpostor } from '../support/host-impostor.ts';
import { ProjectClient } from '../support/project-client.ts';

let cloud: TestCloud;
let client: ProjectClient;
let impostor: HostImpostor;
let network: string;
let server: string;

const servers = '/compute/v2.1/servers';

beforeAll(async () => {
  cloud = await TestCloud.start('impostor');
  client = new ProjectClient(cloud);
  await cloud.pileus(['host', 'add', 'taken']);
  impostor = new HostImpostor(cloud, 'taken');
  network = await makeNetwork();
  server = await makeServer(await client.uploadImage('blank', Buffer.alloc(1024 * 1024)));
});
afterAll(async () => {
  if (server !== undefined) await client.attempt('DELETE', `${servers}/${server}`);
  await cloud.remove();
});

async function makeNetwork(): Promise<string> {
  const created = await client.call<{ network: { id: string } }>('POST', '/network/v2.0/networks', {
    network: { name: 'one' },
  });
  await client.call('POST', '/network/v2.0/subnets', {
    subnet: { network_id: created.network.id, ip_version: 4, cidr: '10.78.0.0/24' },
  });
  return created.network.id;
}

async function makeServer(imageRef: string): Promise<string> {
  const { flavor } = await client.call<{ flavor: { id: string } }>(
    'POST',
    '/compute/v2.1/flavors',
    { flavor: { name: 'grain', ram: 32, vcpus: 1, disk: 1 } },
  );
  const create = async () =>
    await client.attempt<{ server: { id: string } }>('POST', servers, {
      server: { name: 'other', imageRef, flavorRef: flavor.id, networks: [{ uuid: network }] },
    });
  // The image's volume may not be ready yet.
  const created = await until(create, (one) => one !== undefined);
  const id = created?.server.id ?? '';
  await until(
    () => shown(id),
    ({ status }) => status === 'ACTIVE',
  );
  return id;
}

interface Shown {
  readonly status: string;
  readonly addresses: Readonly<Record<string, readonly { readonly addr: string }[]>>;
}

const shown = async (id: string) =>
  (await client.call<{ server: Shown }>('GET', `${servers}/${id}`)).server;

/** Reads the guest's disk secret from its process's memory, as root on the host could. */
function secretOf(id: string): string {
  const pid = fs.readFileSync(join(cloud.data, 'guests', id, 'pid'), 'utf8');
  const [, from = '', to = ''] =
    /^([0-9a-f]+)-([0-9a-f]+) .*\[heap\]$/m.exec(fs.readFileSync(`/proc/${pid}/maps`, 'utf8')) ??
    [];
  const start = Number.parseInt(from, 16);
  const heap = Buffer.alloc(Number.parseInt(to, 16) - start);
  const memory = fs.openSync(`/proc/${pid}/mem`, 'r');
  fs.readSync(memory, heap, 0, heap.length, start);
  fs.closeSync(memory);
  return (
    /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\.[\w-]{16,}/.exec(heap.toString('latin1'))?.[0] ??
    ''
  );
}

it("cannot open the disk of another host's server under any name", async () => {
  const secret = secretOf(server);
  const [volume = ''] = secret.split('.');
  expect(volume).toMatch(/^[0-9a-f-]{36}$/);
  expect(await impostor.opens(secret)).toBe(false);
  expect(await impostor.opens(volume)).toBe(false);
  expect(await impostor.opens('')).toBe(false);
});

it("cannot read the metadata of another host's guest", async () => {
  const { addresses } = await shown(server);
  expect(await impostor.metadata(network, addresses.one?.[0]?.addr ?? '')).toBe(404);
});

it('reaches only the southbound database, with the rights of ovn-controller', async () => {
  expect(await impostor.ovsdb('list_dbs', [])).not.toContain('OVN_Northbound');
  const transact = async (operation: object) => {
    const [result] = (await impostor.ovsdb('transact', ['OVN_Southbound', operation])) as {
      readonly error?: string;
      readonly rows?: readonly { readonly name: string }[];
    }[];
    return result;
  };
  const every = { where: [] };
  const chassis = await transact({ op: 'select', table: 'Chassis', columns: ['name'], ...every });
  const [other] = chassis?.rows ?? [];
  expect(other).toBeDefined();
  const refused = { error: 'permission error' };
  expect(
    await transact({
      op: 'update',
      table: 'Chassis',
      row: { other_config: ['map', []] },
      where: [['name', '==', other?.name]],
    }),
  ).toMatchObject(refused);
  expect(await transact({ op: 'delete', table: 'Logical_Flow', ...every })).toMatchObject(refused);
  expect(await transact({ op: 'delete', table: 'Port_Binding', ...every })).toMatchObject(refused);
  expect(
    await transact({ op: 'insert', table: 'Connection', row: { target: 'ptcp:1' } }),
  ).toMatchObject(refused);
});

it('loses all access when it is removed', async () => {
  await cloud.pileus(['host', 'remove', 'taken']);
  await expect(impostor.opens(secretOf(server))).rejects.toThrow();
  await expect(impostor.metadata(network, '10.78.0.2')).rejects.toThrow();
});
