/** The life cycle of volumes through the API, and its error messages. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Failure } from '#common';
import { projects, startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';

let cloud: VolumeCloud;
beforeAll(async () => {
  cloud = await startVolumeCloud({ volumesPerProject: 50, snapshotsPerProject: 50 });
});
afterAll(() => cloud.close());

type Thing = Record<string, unknown> & { id: string };

async function make(wanted: object = {}, token = 'member'): Promise<Thing> {
  const made = await cloud.call(
    token,
    'POST',
    '/volumes',
    { volume: { size: 1, ...wanted } },
    '3.70',
  );
  expect(made.status, JSON.stringify(made.body)).toBe(202);
  const { volume } = made.body as { volume: Thing };
  expect(volume.status).toMatch(/creating|downloading|restoring-backup/);
  await cloud.settled();
  return volume;
}

async function show(id: string, kind = 'volume', version = '3.70'): Promise<Thing> {
  const { body, status } = await cloud.call('admin', 'GET', `/${kind}s/${id}`, undefined, version);
  expect(status, JSON.stringify(body)).toBe(200);
  return (body as Record<string, Thing>)[kind] as Thing;
}

const action = (id: string, name: string, body: unknown, token = 'member', version = '3.70') =>
  cloud.call(token, 'POST', `/volumes/${id}/action`, { [name]: body }, version);

describe('a volume', () => {
  it('gets the default type, and is shown as in Cinder', async () => {
    const { id } = await make({ name: ' disk ', description: 'd', metadata: { a: 'b' } });
    const volume = await show(id);
    expect(volume).toMatchObject({
      name: 'disk',
      description: 'd',
      status: 'available',
      size: 1,
      metadata: { a: 'b' },
      bootable: 'false',
      encrypted: false,
      attachments: [],
      volume_type: '__DEFAULT__',
      availability_zone: 'nova',
      'os-vol-host-attr:host': 'here@pileus#pileus',
      'os-vol-tenant-attr:tenant_id': projects.one,
      consumes_quota: true,
    });
    expect(volume.created_at).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}$/);
    expect(cloud.engine.volumes.get(id)?.sizeBytes).toBe(2 ** 30);
  });

  it('is created from a volume, a snapshot or an image', async () => {
    const { id } = await make({ size: 2 });
    const copy = await make({ size: undefined, source_volid: id });
    expect(cloud.engine.volumes.get(copy.id)).toMatchObject({
      sizeBytes: 2 * 2 ** 30,
      from: { volume: id },
    });
    const shot = await cloud.call(
      'member',
      'POST',
      '/snapshots',
      { snapshot: { volume_id: id, name: 's' } },
      '3.70',
    );
    expect(shot.status).toBe(202);
    await cloud.settled();
    const snapshotId = (shot.body as { snapshot: Thing }).snapshot.id;
    expect((await show(snapshotId, 'snapshot')).status).toBe('available');
    const clone = await make({ size: 3, snapshot_id: snapshotId });
    expect(cloud.engine.volumes.get(clone.id)?.from).toEqual({ volume: id, snapshot: snapshotId });
    expect((await show(clone.id)).snapshot_id).toBe(snapshotId);
    const sealed = await make();
    cloud.imageVolumes.set('11111111-2222-3333-4444-555555555555', sealed.id);
    cloud.images.set('11111111-2222-3333-4444-555555555555', {
      id: '11111111-2222-3333-4444-555555555555',
      name: 'cirros',
      virtualBytes: 100,
      minDiskGib: 0,
      minRamMib: 64,
      sizeBytes: 50,
      checksum: 'c',
      containerFormat: 'bare',
      diskFormat: 'qcow2',
      properties: { os_distro: 'x' },
    });
    const booted = await make({ imageRef: '11111111-2222-3333-4444-555555555555' });
    expect(await show(booted.id)).toMatchObject({
      bootable: 'true',
      volume_image_metadata: { image_name: 'cirros', os_distro: 'x', min_ram: '64' },
    });
  });

  it('with invalid fields is refused with Cinder’s messages', async () => {
    const bad: [object, number, RegExp][] = [
      [{ size: 0 }, 400, /size/],
      [{ size: 'x' }, 400, /size/],
      [{ size: undefined }, 400, /Invalid volume size/],
      [{ volume_type: 'nothing' }, 404, /Volume type nothing could not be found/],
      [
        { source_volid: '00000000-0000-0000-0000-000000000000' },
        404,
        /Volume 0+-.* could not be found/,
      ],
      [{ multiattach: true }, 400, /multiattach parameter has been removed/],
      [{ availability_zone: 'mars' }, 400, /Availability zone 'mars' is invalid/],
      [{ user_id: 'x' }, 400, /'user_id' was unexpected/],
      [{ name: 'x'.repeat(256) }, 400, /name/],
    ];
    for (const [wanted, status, words] of bad) {
      const answer = await cloud.call(
        'member',
        'POST',
        '/volumes',
        { volume: { size: 1, ...wanted } },
        '3.70',
      );
      expect(answer.status, JSON.stringify(wanted)).toBe(status);
      const [name, fault] = Object.entries(answer.body)[0] ?? [];
      expect(name).toBe(status === 404 ? 'itemNotFound' : 'badRequest');
      expect(fault).toMatchObject({ code: status, message: expect.stringMatching(words) });
    }
  });

  it('that the engine failed to create is in error, has a user message, and can be deleted', async () => {
    cloud.engine.failing = {
      call: 'create',
      failure: new Failure('invalid', 'bad-volume', 'No such luck'),
    };
    const { id } = await make();
    cloud.engine.failing = undefined;
    expect((await show(id)).status).toBe('error');
    const { body } = await cloud.call(
      'member',
      'GET',
      `/messages?resource_uuid=${id}`,
      undefined,
      '3.70',
    );
    expect(body).toMatchObject({
      messages: [{ user_message: 'No such luck', resource_type: 'VOLUME' }],
    });
    expect((await cloud.call('member', 'DELETE', `/volumes/${id}`)).status).toBe(202);
    await cloud.settled();
    expect((await cloud.call('member', 'GET', `/volumes/${id}`)).status).toBe(404);
  });

  it('can be extended, but not shrunk', async () => {
    const { id } = await make();
    expect((await action(id, 'os-extend', { new_size: 1 })).status).toBe(400);
    expect((await action(id, 'os-extend', { new_size: 5 })).status).toBe(202);
    await cloud.settled();
    expect(await show(id)).toMatchObject({ size: 5, status: 'available' });
    expect(cloud.engine.volumes.get(id)?.sizeBytes).toBe(5 * 2 ** 30);
    cloud.engine.failing = { call: 'extend', failure: new Failure('invalid', 'shrink', 'no') };
    expect((await action(id, 'os-extend', { new_size: 9 })).status).toBe(202);
    await cloud.settled();
    cloud.engine.failing = undefined;
    // The volume stays usable, and its quota matches its size.
    expect(await show(id)).toMatchObject({ size: 5, status: 'available' });
  });

  it('is deleted with its snapshots on request', async () => {
    const { id } = await make();
    await cloud.call('member', 'POST', '/snapshots', { snapshot: { volume_id: id } }, '3.70');
    await cloud.settled();
    const refused = await cloud.call('member', 'DELETE', `/volumes/${id}`);
    expect(refused.status).toBe(400);
    expect(JSON.stringify(refused.body)).toContain('1 dependent snapshots');
    expect((await cloud.call('member', 'DELETE', `/volumes/${id}?cascade=True`)).status).toBe(202);
    await cloud.settled();
    expect(cloud.engine.volumes.has(id)).toBe(false);
  });

  it('reverts to its latest snapshot only', async () => {
    const { id } = await make();
    const ids: string[] = [];
    for (const name of ['first', 'second']) {
      const made = await cloud.call(
        'member',
        'POST',
        '/snapshots',
        { snapshot: { volume_id: id, name } },
        '3.70',
      );
      ids.push((made.body as { snapshot: Thing }).snapshot.id);
      await cloud.settled();
    }
    expect((await action(id, 'revert', { snapshot_id: ids[0] })).status).toBe(400);
    expect((await action(id, 'revert', { snapshot_id: ids[1] })).status).toBe(202);
    await cloud.settled();
    expect((await show(id)).status).toBe('available');
    expect((await action(id, 'revert', { snapshot_id: ids[1] }, 'member', '3.39')).status).toBe(
      400,
    );
  });
});

describe('attachments', () => {
  it('are reserved, connected, completed and deleted, and the volume’s status follows', async () => {
    const { id } = await make();
    const server = 'aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee';
    const made = await cloud.call(
      'member',
      'POST',
      '/attachments',
      { attachment: { volume_uuid: id, instance_uuid: server } },
      '3.54',
    );
    expect(made.status).toBe(200);
    const { attachment } = made.body as { attachment: Thing };
    expect(attachment).toMatchObject({ status: 'reserved', instance: server, connection_info: {} });
    expect((await show(id)).status).toBe('reserved');
    const again = await cloud.call(
      'member',
      'POST',
      '/attachments',
      { attachment: { volume_uuid: id, instance_uuid: server } },
      '3.54',
    );
    expect(again.status).toBe(400);
    const path = `/attachments/${attachment.id}`;
    const connected = await cloud.call(
      'member',
      'PUT',
      path,
      { attachment: { connector: { host: 'h1', mountpoint: '/dev/vdb' } } },
      '3.54',
    );
    expect(connected.body).toMatchObject({
      attachment: {
        status: 'attaching',
        connection_info: {
          driver_volume_type: 'nbd',
          port: 10_809,
          export: `${id}/${attachment.id}`,
        },
      },
    });
    expect(
      (await cloud.call('member', 'POST', `${path}/action`, { 'os-complete': null }, '3.44'))
        .status,
    ).toBe(204);
    expect(await show(id)).toMatchObject({
      status: 'in-use',
      attachments: [
        { server_id: server, device: '/dev/vdb', host_name: 'h1', attachment_id: attachment.id },
      ],
    });
    expect((await cloud.call('member', 'DELETE', `/volumes/${id}`)).status).toBe(400);
    expect((await cloud.call('other', 'DELETE', path, undefined, '3.27')).status).toBe(404);
    expect((await cloud.call('member', 'DELETE', path, undefined, '3.27')).body).toEqual({
      attachments: [],
    });
    expect((await show(id)).status).toBe('available');
    expect(cloud.engine.volumes.get(id)?.attachments.size).toBe(0);
  });

  it('admit only one of several concurrent requests', async () => {
    const { id } = await make();
    const tries = Array.from({ length: 20 }, () =>
      cloud.call('member', 'POST', '/attachments', { attachment: { volume_uuid: id } }, '3.54'),
    );
    const statuses = (await Promise.all(tries)).map(({ status }) => status);
    expect(statuses.filter((status) => status === 200)).toHaveLength(1);
  });

  it('also work through the older attach actions', async () => {
    const { id } = await make();
    expect((await action(id, 'os-reserve', null)).status).toBe(202);
    const info = await action(id, 'os-initialize_connection', { connector: { host: 'h' } });
    expect(info.body).toMatchObject({ connection_info: { driver_volume_type: 'nbd' } });
    const attach = {
      instance_uuid: 'aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee',
      mountpoint: '/dev/vdc',
    };
    expect((await action(id, 'os-attach', attach)).status).toBe(202);
    expect((await show(id)).status).toBe('in-use');
    expect((await action(id, 'os-begin_detaching', null)).status).toBe(202);
    expect((await show(id)).status).toBe('detaching');
    expect((await action(id, 'os-roll_detaching', null)).status).toBe(202);
    const host = { connector: { host: 'h' } };
    expect((await action(id, 'os-terminate_connection', host)).status).toBe(202);
    expect((await show(id)).status).toBe('in-use');
    expect(cloud.engine.volumes.get(id)?.attachments.size).toBe(0);
    for (const _again of [1, 2]) expect((await action(id, 'os-detach', {})).status).toBe(202);
    expect((await show(id)).status).toBe('available');
  });

  it('are removed by force from a volume that was reset to error, which is then available', async () => {
    const { id } = await make();
    await action(id, 'os-attach', { host_name: 'h', mountpoint: '/dev/vdc' });
    for (const body of [{ 'os-reset_status': { status: 'error' } }, { 'os-force_detach': {} }])
      expect((await cloud.call('admin', 'POST', `/volumes/${id}/action`, body)).status).toBe(202);
    expect(await show(id)).toMatchObject({ status: 'available', attachments: [] });
  });
});

describe('access control', () => {
  it('hides other projects’ volumes, and refuses changes by readers', async () => {
    const { id } = await make();
    for (const [method, path, body] of [
      ['GET', `/volumes/${id}`, undefined],
      ['PUT', `/volumes/${id}`, { volume: { name: 'mine' } }],
      ['DELETE', `/volumes/${id}`, undefined],
      ['POST', `/volumes/${id}/action`, { 'os-extend': { new_size: 9 } }],
      ['GET', `/volumes/${id}/metadata`, undefined],
    ] as const) {
      const foreign = await cloud.call('other', method, path, body, '3.70');
      const nowhere = await cloud.call(
        'other',
        method,
        path.replace(id, 'x'.repeat(36)),
        body,
        '3.70',
      );
      expect(foreign.status, `${method} ${path}`).toBe(404);
      expect(nowhere.status).toBe(404);
    }
    expect((await cloud.call('reader', 'GET', `/volumes/${id}`)).status).toBe(200);
    expect((await cloud.call('reader', 'DELETE', `/volumes/${id}`)).status).toBe(403);
    expect((await cloud.call('reader', 'POST', '/volumes', { volume: { size: 1 } })).status).toBe(
      403,
    );
    expect((await action(id, 'os-force_delete', {})).status).toBe(403);
    expect((await cloud.call('nobody', 'GET', '/volumes')).status).toBe(401);
    expect((await cloud.call('member', 'GET', `/${projects.two}/volumes`)).status).toBe(400);
    expect((await cloud.call('member', 'GET', `/${projects.one}/volumes`)).status).toBe(200);
    const { body } = await cloud.call('other', 'GET', '/volumes/detail?all_tenants=1');
    expect(body).toEqual({ volumes: [] });
  });

  it('microversions are negotiated', async () => {
    expect((await cloud.call('member', 'GET', '/messages', undefined, '3.2')).status).toBe(404);
    expect((await cloud.call('member', 'GET', '/volumes', undefined, '3.999')).status).toBe(406);
    expect((await cloud.call('member', 'GET', '/volumes', undefined, 'x')).status).toBe(400);
    const { headers } = await cloud.call('member', 'GET', '/volumes', undefined, '3.44');
    expect(headers.get('openstack-api-version')).toBe('volume 3.44');
    expect(headers.get('vary')).toContain('OpenStack-API-Version');
  });
});

describe('a restorable deleted volume', () => {
  const remove = (id: string, query = '?restorable=true', of = cloud) =>
    of.call('member', 'DELETE', `/volumes/${id}${query}`, undefined, '3.70');
  const listed = async (query = '') => {
    const { body } = await cloud.call('member', 'GET', `/volumes${query}`, undefined, '3.70');
    return (body as { volumes: Thing[] }).volumes.map(({ id }) => id);
  };

  it('is hidden, and is restored unchanged', async () => {
    const { id } = await make();
    await cloud.call('member', 'POST', '/snapshots', { snapshot: { volume_id: id } }, '3.70');
    await cloud.settled();
    expect((await remove(id)).status).toBe(400);
    expect((await remove(id, '?restorable=true&cascade=true')).status).toBe(202);
    expect([(await show(id)).status, await listed()]).toEqual([
      'deleted',
      expect.not.arrayContaining([id]),
    ]);
    expect(await listed('?status=deleted')).toEqual([id]);
    expect((await action(id, 'os-extend', { new_size: 5 })).status).toBe(400);

    expect((await action(id, 'restore', null)).status).toBe(202);
    await cloud.settled();
    expect([(await show(id)).status, cloud.engine.volumes.has(id)]).toEqual(['available', true]);
    expect((await action(id, 'restore', null)).status).toBe(400);
  });

  it('is renamed when it is restored, if another volume has its name', async () => {
    const restoredName = async (name: string, isTaken: boolean) => {
      const { id } = await make({ name });
      if (isTaken) await make({ name });
      await remove(id);
      await action(id, 'restore', null);
      await cloud.settled();
      return String((await show(id)).name).replace(id.slice(0, 8), 'ID');
    };
    expect(await restoredName('alone', false)).toBe('alone');
    expect(await restoredName('taken', true)).toBe('taken-ID');
    expect(await restoredName('', true)).toBe('');
  });

  it('counts against the quota again only when it is restored, if it was retired', async () => {
    const used = async () => {
      const { body } = await cloud.call('member', 'GET', '/limits', undefined, '3.70');
      return (body as { limits: { absolute: Thing } }).limits.absolute.totalVolumesUsed;
    };
    const { id } = await make();
    const before = Number(await used());
    expect((await remove(id, '?retire_for=soon')).status).toBe(400);
    expect((await remove(id, '?retire_for=3600')).status).toBe(202);
    expect([(await show(id)).status, await used()]).toEqual(['deleted', before - 1]);
    await action(id, 'restore', null);
    await cloud.settled();
    expect([(await show(id)).status, await used()]).toEqual(['available', before]);
    await remove(id, '?retire_for=1');
    await cloud.settled();
    expect([cloud.engine.volumes.has(id), await used()]).toEqual([false, before - 1]);
  });

  it('is purged by a second deletion, or when its time is up', async () => {
    const { id } = await make();
    await remove(id);
    expect((await remove(id, '')).status).toBe(202);
    await cloud.settled();
    expect(cloud.engine.volumes.has(id)).toBe(false);

    const brief = await startVolumeCloud({ restorableMs: 1 });
    const body = { volume: { size: 1 } };
    const made = await brief.call('member', 'POST', '/volumes', body, '3.70');
    await brief.settled();
    await remove(made.body.volume.id, '?restorable=true', brief);
    await brief.settled();
    expect(brief.engine.volumes.size).toBe(0);
    await brief.close();
  });
});

describe('listings', () => {
  it('page, sort, filter and count', async () => {
    for (let at = 0; at < 7; at++)
      await make({ name: `page-${at}`, size: at + 1, metadata: { n: String(at % 2) } }, 'other');
    const names: string[] = [];
    let path = '/volumes/detail?sort=size:desc&limit=3&with_count=True';
    for (let page = 0; page < 4 && path !== ''; page++) {
      const { body } = await cloud.call('other', 'GET', path, undefined, '3.70');
      const listed = body as unknown as {
        volumes: Thing[];
        count: number;
        volumes_links?: { href: string }[];
      };
      expect(listed.count).toBeGreaterThan(0);
      names.push(...listed.volumes.map(({ name }) => String(name)));
      path = listed.volumes_links?.[0]?.href.split('/v3')[1] ?? '';
    }
    expect(names).toEqual(['page-6', 'page-5', 'page-4', 'page-3', 'page-2', 'page-1', 'page-0']);
    const filtered = async (query: string) => {
      const { body } = await cloud.call('other', 'GET', `/volumes?${query}`, undefined, '3.70');
      return (body as unknown as { volumes: Thing[] }).volumes.map(({ name }) => name).sort();
    };
    expect(await filtered('name=page-3')).toEqual(['page-3']);
    expect(await filtered('name~=ge-4')).toEqual(['page-4']);
    expect(await filtered('size=2')).toEqual(['page-1']);
    expect(await filtered("metadata={'n': '1'}")).toEqual(['page-1', 'page-3', 'page-5']);
    expect(await filtered('status=error')).toEqual([]);
    expect((await filtered('bootable=false')).length).toBe(7);
    expect(await filtered('created_at=lt:2020-01-01T00:00:00')).toEqual([]);
    expect((await cloud.call('other', 'GET', '/volumes?marker=nothing')).status).toBe(404);
    expect((await cloud.call('other', 'GET', '/volumes?limit=-1')).status).toBe(400);
    expect((await cloud.call('other', 'GET', '/volumes?sort=secret')).status).toBe(400);
  });
});
