/** Commands for flavors, key pairs and server groups. */
import { expect, it } from 'vitest';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function kindVerbs(of: GetClients): void {
  it('flavor', async () => {
    const { admin } = of();
    await admin.ok('project create friends');
    await admin.ok('flavor create own --ram 64 --vcpus 2 --disk 1 --ephemeral 1 --private');
    await admin.ok('flavor set own --property hw:x=y --project friends --description d');
    const set = await admin.json('flavor show own');
    expect(set).toMatchObject({ properties: { 'hw:x': 'y' }, description: 'd', vcpus: 2 });
    expect(set.access_project_ids).toHaveLength(1);
    await admin.ok('flavor unset own --property hw:x --project friends');
    const unset = await admin.json('flavor show own');
    expect(unset).toMatchObject({ properties: {}, access_project_ids: [] });
    expect(column(await admin.json('flavor list --private'), 'Name')).toEqual(['own']);
    await admin.ok('flavor delete own');
    expect(await admin.json('flavor list --private')).toEqual([]);
  });

  it('keypair', async () => {
    const { admin } = of();
    expect(await admin.ok('keypair create mine')).toContain('PRIVATE KEY-----');
    expect(column(await admin.json('keypair list'), 'Name')).toEqual(['mine']);
    expect(await admin.json('keypair show mine')).toMatchObject({ name: 'mine', type: 'ssh' });
    expect(await admin.ok('keypair show mine --public-key')).toMatch(/^ssh-/);
    await admin.ok('keypair delete mine');
    expect(await admin.json('keypair list')).toEqual([]);
  });

  it('server group', async () => {
    const { admin } = of();
    const create = 'server group create apart --policy anti-affinity --rule max_server_per_host=2';
    expect(await admin.json(create)).toMatchObject({ policy: 'anti-affinity' });
    expect(column(await admin.json('server group list'), 'Name')).toEqual(['apart']);
    expect(await admin.json('server group show apart')).toMatchObject({
      rules: { max_server_per_host: 2 },
    });
    await admin.ok('server group delete apart');
    expect(await admin.json('server group list')).toEqual([]);
  });
}
