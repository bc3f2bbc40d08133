/** Undocumented Nova behavior that clients rely on. */
// @slow

import { afterAll, describe, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { imageId, projects, startComputeCloud } from './testing/cloud.ts';
import { memoryPorts } from './testing/memory-ports.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

const network = { id: '99999999-0000-4000-8000-000000000000', name: 'net' };
const volumes = memoryVolumes();
const ports = memoryPorts(network);
const cloud = await startComputeCloud({ volumes, ports });
afterAll(() => cloud.close());

const latest = '2.93';
async function make(): Promise<string> {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none' };
  const { body } = await cloud.call('member', 'POST', '/servers', { server }, latest);
  await cloud.settled();
  return body.server.id;
}
const show = async (id: string) =>
  (await cloud.call('member', 'GET', `/servers/${id}`, undefined, latest)).body.server;
const act = (id: string, action: object) =>
  cloud.call('member', 'POST', `/servers/${id}/action`, action, latest);

test('the status and task state change together, so the next action is accepted at once', async () => {
  const id = await make();
  for (const [action, status] of [
    [{ rescue: {} }, 'RESCUE'],
    [{ unrescue: null }, 'ACTIVE'],
    [{ pause: null }, 'PAUSED'],
    [{ unpause: null }, 'ACTIVE'],
    [{ suspend: null }, 'SUSPENDED'],
    [{ resume: null }, 'ACTIVE'],
    [{ 'os-stop': null }, 'SHUTOFF'],
    [{ 'os-start': null }, 'ACTIVE'],
    [{ shelve: null }, 'SHELVED_OFFLOADED'],
    [{ unshelve: null }, 'ACTIVE'],
    [{ resize: { flavorRef: '2' } }, 'VERIFY_RESIZE'],
    [{ confirmResize: null }, 'ACTIVE'],
  ] as const) {
    expect([action, (await act(id, action)).status]).toEqual([
      action,
      expect.toBeOneOf([200, 202, 204]),
    ]);
    const tasks = new Set<string | null>();
    await until(async () =>
      expect(
        await (async () => {
          const now = await show(id);
          if (now.status === status) tasks.add(now['OS-EXT-STS:task_state']);
          return now.status;
        })(),
      ).toBe(status),
    );
    expect([action, ...tasks]).toEqual([action, null]);
  }
});

test('a retried unrescue does not power off a server that has already restarted', async () => {
  const id = await make();
  await act(id, { rescue: {} });
  await cloud.settled();
  const hypervisor = cloud.hypervisors.get('one');
  if (hypervisor === undefined) throw new Error('no such host');
  const stop = vi.spyOn(hypervisor, 'stop');
  const start = hypervisor.start.bind(hypervisor);
  const starts = vi.spyOn(hypervisor, 'start').mockImplementationOnce(async (spec) => {
    await start(spec);
    throw new Failure('busy', 'broken-off', 'The process ended right after this');
  });
  await act(id, { unrescue: null });
  await cloud.settled();
  expect([(await show(id)).status, starts.mock.calls.length]).toEqual(['ACTIVE', 2]);
  expect(stop).toHaveBeenCalledTimes(1);
  vi.restoreAllMocks();
});

test('attaching a volume returns the id in every microversion', async () => {
  const id = await make();
  const volumeId = volumes.add('11111111-0000-4000-8000-000000000001');
  const path = `/servers/${id}/os-volume_attachments`;
  const created = await cloud.call(
    'member',
    'POST',
    path,
    { volumeAttachment: { volumeId } },
    latest,
  );
  expect(created.body.volumeAttachment).toEqual({
    id: volumeId,
    volumeId,
    serverId: id,
    device: '/dev/vdb',
    tag: null,
    delete_on_termination: false,
  });
});

test("a port deleted through the network API does not block its server's actions", async () => {
  const id = await make();
  await act(id, { 'os-stop': null });
  await cloud.settled();
  const attach = async () => {
    const interfaceAttachment = { net_id: network.id };
    const path = `/servers/${id}/os-interface`;
    const { status, body } = await cloud.call('member', 'POST', path, { interfaceAttachment });
    expect(status).toBe(200);
    return body.interfaceAttachment.port_id as string;
  };
  const first = await attach();
  ports.kept.delete(first);
  const second = await attach();
  expect([...ports.kept.keys()]).toEqual([second]);
});

test("ports are listed in the guest's device order, not by age", async () => {
  const id = await make();
  await act(id, { 'os-stop': null });
  await cloud.settled();
  const path = `/servers/${id}/os-interface`;
  for (const interfaceAttachment of [{ net_id: network.id }, { net_id: network.id }])
    await cloud.call('member', 'POST', path, { interfaceAttachment });
  const listed = async (): Promise<string[]> => {
    const { interfaceAttachments } = (await cloud.call('member', 'GET', path)).body;
    return interfaceAttachments.map((one: { readonly port_id: string }) => one.port_id);
  };
  const [first = '', second] = await listed();
  const port = await ports.get(first);
  ports.kept.delete(first);
  ports.kept.set(first, port);
  expect(await listed()).toEqual([first, second]);
  await cloud.call('member', 'DELETE', `/servers/${id}`);
  await cloud.settled();
});

test('concurrent device attachments all succeed', async () => {
  const id = await make();
  await act(id, { 'os-stop': null });
  await cloud.settled();
  const give = (path: string, body: object) =>
    cloud.call('member', 'POST', `/servers/${id}/${path}`, body, latest);
  const disks = [2, 3, 4].map((at) => {
    const volumeId = volumes.add(`11111111-0000-4000-8000-00000000000${at}`);
    return give('os-volume_attachments', { volumeAttachment: { volumeId } });
  });
  const port = give('os-interface', { interfaceAttachment: { net_id: network.id } });
  const answers = await Promise.all([...disks, port]);
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
});

test("a server on another project's network is rejected synchronously", async () => {
  const uuid = '99999999-0000-4000-8000-00000000000f';
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: [{ uuid }] };
  const answer = await cloud.call('member', 'POST', '/servers', { server }, latest);
  expect([answer.status, answer.body.badRequest?.message]).toEqual([
    400,
    `Network ${uuid} could not be found.`,
  ]);
});

describe('quotas', () => {
  const path = `/os-quota-sets/${projects.two}`;

  test.each(['2.1', '2.40', latest])(
    'can be written back as they were read (%s)',
    async (version) => {
      const { id: _id, ...shown } = (await cloud.call('admin', 'GET', path, undefined, version))
        .body.quota_set;
      const written = await cloud.call('admin', 'PUT', path, { quota_set: shown }, version);
      expect([written.status, written.body.quota_set]).toEqual([200, shown]);
    },
  );

  test('for files and addresses are stored in the microversions that have them', async () => {
    const quota_set = { injected_files: 7, floating_ips: 3 };
    const written = await cloud.call('admin', 'PUT', path, { quota_set });
    expect(written.body.quota_set).toMatchObject(quota_set);
    expect((await cloud.call('admin', 'PUT', path, { quota_set }, latest)).status).toBe(400);
  });
});

test('instance actions can be filtered by time', async () => {
  const id = await make();
  const count = async (query: string, version = latest) =>
    (
      await cloud.call(
        'member',
        'GET',
        `/servers/${id}/os-instance-actions?${query}`,
        undefined,
        version,
      )
    ).body.instanceActions.length;
  expect(await count('changes-since=2030-01-01T00:00:00Z')).toBe(0);
  expect(await count('changes-since=2020-01-01T00:00:00Z')).toBe(1);
  expect(await count('changes-before=2020-01-01T00:00:00Z')).toBe(0);
  expect(await count('changes-since=2030-01-01T00:00:00Z', '2.50')).toBe(1);
});

test('a public key is returned exactly as it was imported', async () => {
  const public_key =
    'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me\n';
  const created = await cloud.call('member', 'POST', '/os-keypairs', {
    keypair: { name: 'k', public_key },
  });
  expect(created.body.keypair.public_key).toBe(public_key);
});

test('a volume is detaching from the response until the guest releases it', async () => {
  const id = await make();
  const volumeId = volumes.add('11111111-0000-4000-8000-000000000002');
  const path = `/servers/${id}/os-volume_attachments`;
  await cloud.call('member', 'POST', path, { volumeAttachment: { volumeId } }, latest);
  const hypervisor = cloud.hypervisors.get('one');
  if (hypervisor === undefined) throw new Error('no such host');
  let answer = () => {};
  const asked = new Promise<void>((resolve) => {
    answer = resolve;
  });
  const unplug = vi.spyOn(hypervisor, 'unplugDisk').mockImplementation(async () => {
    await asked;
    throw new Failure(
      'conflict',
      'device-kept',
      'The guest did not release the device. Stop using it in the guest, or stop the server, and detach it again',
    );
  });
  expect((await cloud.call('member', 'DELETE', `${path}/${volumeId}`)).status).toBe(202);
  expect(volumes.detaching.size).toBe(1);
  // If the guest keeps the disk, the volume does not stay in `detaching`.
  answer();
  await cloud.settled();
  expect(volumes.detaching.size).toBe(0);
  unplug.mockRestore();
  expect((await cloud.call('member', 'DELETE', `${path}/${volumeId}`)).status).toBe(202);
  await cloud.settled();
  expect(volumes.holders(volumeId)).toBe('available');
});

test('nothing is stored for a project that does not exist', async () => {
  const refused = 'Project ID no-such is not a valid project.';
  const quota = await cloud.call('admin', 'PUT', '/os-quota-sets/no-such', {
    quota_set: { cores: 5 },
  });
  expect([quota.status, quota.body.badRequest?.message]).toEqual([400, refused]);
  const flavor = { name: 'few', ram: 64, vcpus: 1, disk: 0, 'os-flavor-access:is_public': false };
  const created = await cloud.call('admin', 'POST', '/flavors', { flavor });
  const access = await cloud.call('admin', 'POST', `/flavors/${created.body.flavor.id}/action`, {
    addTenantAccess: { tenant: 'no-such' },
  });
  expect([access.status, access.body.badRequest?.message]).toEqual([400, refused]);
});

test('network keywords are accepted only in the microversions that define them', async () => {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none' };
  const answer = await cloud.call('member', 'POST', '/servers', { server }, '2.36');
  expect([answer.status, answer.body.badRequest?.message]).toEqual([
    400,
    expect.stringContaining("'none' is not of type 'array'"),
  ]);
});

test('extensions and services have the names that clients look up', async () => {
  const { extensions } = (await cloud.call('member', 'GET', '/extensions')).body;
  expect(extensions).toContainEqual(
    expect.objectContaining({ alias: 'OS-SCH-HNT', name: 'SchedulerHints' }),
  );
  expect(extensions).toContainEqual(
    expect.objectContaining({ alias: 'os-server-groups', name: 'ServerGroups' }),
  );
  const services = async (query: string) =>
    (await cloud.call('admin', 'GET', `/os-services${query}`)).body.services.map(
      ({ binary, state }: Record<string, string>) => [binary, state],
    );
  expect(await services('')).toEqual([
    ['nova-scheduler', 'up'],
    ['nova-conductor', 'up'],
    ['nova-compute', 'up'],
  ]);
  expect(await services('?binary=nova-conductor')).toEqual([['nova-conductor', 'up']]);
});

test('servers can be filtered by a substring of the name, ignoring case', async () => {
  const id = await make();
  const found = async (part: string) =>
    (await cloud.call('member', 'GET', `/servers?name~=${part}`, undefined, latest)).body.servers;
  expect(await found('WE')).toContainEqual(expect.objectContaining({ id }));
  expect(await found('w.b')).toEqual([]);
});

describe('listings honor their query parameters', () => {
  const list = (path: string, as: 'admin' | 'member' = 'admin') =>
    cloud.call(as, 'GET', path, undefined, latest);

  test('paging of hypervisors', async () => {
    const { hypervisors } = (await list('/os-hypervisors')).body;
    const last = hypervisors.at(-1).id;
    expect((await list(`/os-hypervisors/detail?marker=${last}`)).body.hypervisors).toEqual([]);
    expect((await list('/os-hypervisors?marker=none')).status).toBe(400);
    expect((await list('/os-hypervisors?limit=1&hypervisor_hostname_pattern=o')).status).toBe(400);
  });

  test("paging of another user's key pairs", async () => {
    const user_id = 'someone';
    for (const name of ['a', 'b'])
      await cloud.call('admin', 'POST', '/os-keypairs', { keypair: { name, user_id } }, '2.10');
    const first = (await list(`/os-keypairs?user_id=${user_id}&limit=1`)).body;
    const next = new URL(first.keypairs_links[0].href);
    expect([next.searchParams.get('user_id'), next.searchParams.get('marker')]).toEqual([
      ...[user_id, 'a'],
    ]);
  });

  test('server filters for config drive, progress, status and time', async () => {
    const id = await make();
    const found = async (query: string) => {
      const { body } = await list(`/servers?${query}`, 'member');
      return body.servers?.some((one: { id: string }) => one.id === id) ?? body.badRequest.message;
    };
    expect([await found('config_drive=false'), await found('config_drive=true')]).toEqual([
      ...[true, false],
    ]);
    expect([await found('progress=0'), await found('progress=50')]).toEqual([true, false]);
    expect(await found('status=nonsense')).toBe('Invalid status value');
    expect(await found('changes-since=2021-01-01T00:00:00Z&changes-before=2020-01-01')).toContain(
      'less than or equal',
    );
    await cloud.call('member', 'DELETE', `/servers/${id}`);
    await cloud.settled();
    const late = 'changes-before=2999-01-01T00:00:00Z';
    expect([await found(''), await found(late)]).toEqual([false, true]);
    expect((await list('/os-migrations?changes-since=2999-01-01')).body.migrations).toEqual([]);
    const history = await list(`/servers/${id}/os-instance-actions?marker=none`);
    expect(history.status).toBe(400);
  });
});

test('swap sizes are in MiB, and blank disks together cannot exceed the flavor', async () => {
  const flavor = {
    name: 'swapping',
    ram: 64,
    vcpus: 1,
    disk: 1,
    swap: 512,
    'OS-FLV-EXT-DATA:ephemeral': 2,
  };
  const created = await cloud.call('admin', 'POST', '/flavors', { flavor });
  const ask = async (...disks: readonly object[]) => {
    const mapped = disks.map((disk) => ({
      source_type: 'blank',
      destination_type: 'local',
      boot_index: -1,
      ...disk,
    }));
    const server = {
      name: 'disks',
      imageRef: imageId,
      flavorRef: created.body.flavor.id,
      networks: 'none',
      block_device_mapping_v2: mapped,
    };
    const { status, body } = await cloud.call('member', 'POST', '/servers', { server }, latest);
    return status === 202 ? status : body.badRequest.message;
  };
  const swap = (volume_size: number) => ({ guest_format: 'swap', volume_size });
  expect(await ask(swap(512), { volume_size: 1 }, { volume_size: 1 })).toBe(202);
  expect(await ask(swap(513))).toContain('Swap drive requested is larger');
  expect(await ask(swap(1), swap(1))).toContain('More than one swap drive');
  expect(await ask({ volume_size: 2 }, { volume_size: 1 })).toContain('Ephemeral disks requested');
  await cloud.settled();
});

test('errors name an unknown host or an unavailable feature', async () => {
  const host = 'nowhere';
  const spec = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none', host };
  const created = await cloud.call('admin', 'POST', '/servers', { server: spec }, latest);
  const missing = 'Compute host nowhere could not be found.';
  expect([created.status, created.body.badRequest?.message]).toEqual([400, missing]);
  const id = await make();
  const ask = async (action: object, version = latest) => {
    const path = `/servers/${id}/action`;
    const { status, body } = await cloud.call('admin', 'POST', path, action, version);
    return [status, Object.values<{ message: string }>(body)[0]?.message];
  };
  expect(await ask({ migrate: { host } })).toEqual([400, missing]);
  expect(await ask({ 'os-migrateLive': { host, block_migration: 'auto' } })).toEqual([
    400,
    missing,
  ]);
  expect(await ask({ evacuate: { host } })).toEqual([404, 'Compute host nowhere not found.']);
  expect(await ask({ evacuate: { onSharedStorage: true, adminPass: 'x' } }, '2.13')).toEqual([
    ...[400, "admin password can't be changed on existing disk"],
  ]);
  const rebuild = { imageRef: imageId, trusted_image_certificates: ['c'] };
  expect(await ask({ rebuild })).toEqual([501, expect.stringContaining('not implemented')]);
});

test('accepts the requests that Nova’s schemas accept', async () => {
  const admin = async (method: string, path: string, body: object, version?: string) => {
    const answer = await cloud.call('admin', method, path, body, version);
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
    await cloud.settled();
    return answer.body;
  };
  const quota_set = { instances: -1, fixed_ips: -1 };
  for (const project of Object.values(projects))
    await admin('PUT', `/os-quota-sets/${project}`, { quota_set }, latest);
  const flavor = { id: 7.5, name: 'lenient', ram: 64, vcpus: 1, disk: 1, swap: 512 };
  await admin('POST', '/flavors', { flavor });
  await admin('PUT', '/flavors/7.5/os-extra_specs/hw:numa_nodes', { 'hw:numa_nodes': 1 });
  const { server } = await admin(
    'POST',
    '/servers',
    {
      server: {
        name: 'lenient',
        imageRef: imageId,
        flavorRef: '7.5',
        adminPass: 'x'.repeat(300),
        availability_zone: 'nova::one',
        security_groups: [{}],
        networks: 'none',
        block_device_mapping: [
          { device_name: 'vdb', virtual_name: 'swap', volume_size: 512, connection_info: '{}' },
          { device_name: 'vdc', no_device: 1 },
        ],
      },
    },
    latest,
  );
  expect(server.security_groups).toEqual([{ name: 'default' }]);
  expect(cloud.hypervisors.get('one')?.guests.get(server.id)?.spec.disks).toHaveLength(2);
  const path = `/servers/${server.id}`;
  const volumeId = volumes.add('77777777-0000-4000-8000-000000000077');
  const attachments = `${path}/os-volume_attachments`;
  const attachment = (flag: string) => ({
    volumeAttachment: { volumeId, delete_on_termination: flag },
  });
  await admin('POST', attachments, attachment('True'), latest);
  await admin('PUT', `${attachments}/${volumeId}`, attachment('False'), latest);
  const shown = await cloud.call('admin', 'GET', attachments, undefined, latest);
  expect(shown.body.volumeAttachments[0].delete_on_termination).toBe(false);
  for (const action of ['lock', 'unlock', 'shelve', 'unshelve', 'os-stop'])
    await admin('POST', `${path}/action`, { [action]: '' });
  await admin('POST', `${path}/os-interface`, {});
});
