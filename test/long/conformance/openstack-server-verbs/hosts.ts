/** Administrator commands for hypervisors, services and aggregates. */
import { expect, it } from 'vitest';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function hostVerbs(of: GetClients): void {
  it('hypervisor and compute service', async () => {
    const { admin, older } = of();
    const hypervisors = await admin.json('hypervisor list');
    expect(column(hypervisors, 'State')).toEqual(['up', 'up']);
    const { 'Hypervisor Hostname': name } = hypervisors[0];
    expect(await admin.json(`hypervisor show ${name}`)).toMatchObject({ hypervisor_type: 'fake' });
    expect(await older.json('hypervisor stats show')).toMatchObject({ count: 2, running_vms: 1 });

    const services = 'compute service list --service nova-compute --long';
    const { Host: host } = (await admin.json(services))[0];
    await admin.ok(`compute service set ${host} nova-compute --disable --disable-reason tea`);
    const [off] = await admin.json(`${services} --host ${host}`);
    expect(off).toMatchObject({ Status: 'disabled', 'Disabled Reason': 'tea' });
    await admin.ok(`compute service set ${host} nova-compute --enable`);
    expect(column(await admin.json(services), 'Status')).toEqual(['enabled', 'enabled']);
    // A service that still has guests cannot be deleted.
    const { 'OS-EXT-SRV-ATTR:host': used } = await admin.json('server show uno');
    const busy = (await admin.json(`${services} --host ${used}`))[0];
    expect(await admin.refused(`compute service delete ${busy.ID}`)).toMatch(/servers|instances/);
  });

  it('host commands, which later microversions removed', async () => {
    const { admin, older } = of();
    const [{ 'Host Name': host }] = await older.json('host list');
    const [total] = await older.json(`host show ${host}`);
    expect(total).toMatchObject({ Host: host, Project: '(total)' });
    const status = `compute service list --service nova-compute --host ${host}`;
    await older.ok(`host set ${host} --disable`);
    expect(await admin.json(status)).toMatchObject([{ Status: 'disabled' }]);
    await older.ok(`host set ${host} --enable`);
    expect(await admin.json(status)).toMatchObject([{ Status: 'enabled' }]);
  });

  it('aggregate and availability zone', async () => {
    const { admin } = of();
    const [{ Host: host }] = await admin.json('compute service list --service nova-compute');
    await admin.ok('aggregate create rack --zone here');
    await admin.ok(`aggregate add host rack ${host}`);
    await admin.ok('aggregate set rack --property ssd=true');
    expect(await admin.json('aggregate show rack')).toMatchObject({
      hosts: [host],
      availability_zone: 'here',
      properties: { ssd: 'true' },
    });
    const zones = await admin.json('availability zone list --compute');
    expect(column(zones, 'Zone Name')).toContain('here');
    const cached = await admin.refused('aggregate cache image rack blank');
    expect(cached).toContain('need no cache');
    await admin.ok('aggregate unset rack --property ssd');
    await admin.ok(`aggregate remove host rack ${host}`);
    expect(await admin.json('aggregate list --long')).toMatchObject([{ Properties: {} }]);
    await admin.ok('aggregate delete rack');
    expect(await admin.json('aggregate list')).toEqual([]);
  });

  it('compute agent commands, which upstream has removed', async () => {
    const { older } = of();
    for (const verb of ['create os arch 1 url md5 xen', 'delete 1', 'list', 'set 1 --url url'])
      expect(await older.refused(`compute agent ${verb}`)).toMatch(/could not be found/);
  });
}
