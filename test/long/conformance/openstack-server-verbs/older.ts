/** The compute API's proxies to other services before 2.36, which `openstack` does not use. */

import { expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import type { GetClients } from './clients.ts';

export function olderCalls(of: GetClients): void {
  it('compute microversion 2.1 proxies the resources of other services', async () => {
    const { admin, cloud } = of();
    const { id: token } = await admin.json('token issue');
    const call = async (method: string, path: string, body?: object) => {
      const response = await fetch(`${cloud.info.endpoints.api}/compute/v2.1${path}`, {
        method,
        headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json' },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      });
      const fields = await response.text();
      return { status: response.status, body: fields === '' ? {} : JSON.parse(fields) };
    };
    const { volume } = (
      await call('POST', '/os-volumes', { volume: { size: 1, display_name: 'old' } })
    ).body;
    await admin.until('volume show old', { status: 'available' });
    const request = { volume_id: volume.id, display_name: 'older' };
    const { snapshot } = (await call('POST', '/os-snapshots', { snapshot: request })).body;
    await admin.until('volume snapshot show older', { status: 'available' });
    const shown = await call('GET', `/os-snapshots/${snapshot.id}`);
    expect(shown.body.snapshot).toMatchObject({ displayName: 'older', volumeId: volume.id });
    expect((await call('DELETE', `/os-snapshots/${snapshot.id}`)).status).toBe(202);
    await admin.untilDeleted('volume snapshot show older');
    const { volumes } = (await call('GET', '/os-volumes/detail')).body;
    expect(volumes).toContainEqual(expect.objectContaining({ displayName: 'old', size: 1 }));
    const after = (await call('GET', `/os-volumes?limit=1&offset=${volumes.length}`)).body;
    expect(after.volumes).toEqual([]);
    expect((await call('GET', '/os-volumes?limit=1')).body.volumes).toHaveLength(1);
    expect((await call('DELETE', `/os-volumes/${volume.id}`)).status).toBe(202);

    const { floating_ip: ip } = (await call('POST', '/os-floating-ips', { pool: 'public' })).body;
    expect(ip).toMatchObject({ pool: 'public', instance_id: null, fixed_ip: null });
    const to = { addFloatingIp: { address: ip.ip } };
    const { id: server } = await admin.json('server show uno');
    expect((await call('POST', `/servers/${server}/action`, to)).status).toBe(202);
    const tied = await call('GET', `/os-floating-ips/${ip.id}`);
    expect(tied.body.floating_ip).toMatchObject({ instance_id: server });
    expect((await call('DELETE', `/os-floating-ips/${ip.id}`)).status).toBe(202);

    const groups = '/os-security-groups';
    const output = { name: 'old', description: 'd' };
    const { security_group: group } = (await call('POST', groups, { security_group: output })).body;
    expect(group).toMatchObject({ ...output, rules: [] });
    const renamed = { security_group: { name: 'older', description: 'd' } };
    expect((await call('PUT', `${groups}/${group.id}`, renamed)).status).toBe(200);
    const { security_groups: all } = (await call('GET', groups)).body;
    const names = all.map(({ name }: { name: string }) => name);
    expect(names).toEqual(expect.arrayContaining(['default', 'older']));
    expect((await call('DELETE', `${groups}/${group.id}`)).status).toBe(202);
    expect((await call('GET', `${groups}/${group.id}`)).status).toBe(404);
    const { id: own } = all.find(({ name }: { name: string }) => name === 'default');
    expect((await call('DELETE', `${groups}/${own}`)).status).toBe(400);

    const { images } = (await call('GET', '/images?name=blank')).body;
    expect(images).toMatchObject([{ name: 'blank' }]);
    expect(images[0]).not.toHaveProperty('status');
    const [blank] = (await call('GET', '/images/detail?name=blank')).body.images;
    expect(blank).toMatchObject({ status: 'ACTIVE', progress: 100 });
    const path = `/images/${blank.id}/metadata`;
    expect((await call('POST', path, { metadata: { a: 'b' } })).body.metadata.a).toBe('b');
    expect((await call('GET', `/images/${blank.id}`)).body.image.metadata.a).toBe('b');
    expect((await call('DELETE', `${path}/a`)).status).toBe(204);

    const { networks } = (await call('GET', '/os-networks')).body;
    expect(networks).toContainEqual(expect.objectContaining({ label: 'red' }));
  });
}
