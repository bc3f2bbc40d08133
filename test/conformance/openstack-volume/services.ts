/** Administrator commands: `openstack volume service|host|message …`, `block storage …`. */
import { expect, it } from 'vitest';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function serviceVerbs(of: GetClients): void {
  it('volume service and volume host', async () => {
    const { admin } = of();
    const services = await admin.json('volume service list');
    expect(column(services, 'Binary')).toEqual([
      ...['cinder-scheduler', 'cinder-volume', 'cinder-backup'],
    ]);
    const { Host: host } = services[1];
    await admin.ok(`volume service set --disable --disable-reason tea ${host} cinder-volume`);
    const by = `--host ${host} --service cinder-volume`;
    const [off] = await admin.json(`volume service list --long ${by}`);
    expect(off).toMatchObject({ Status: 'disabled', 'Disabled Reason': 'tea' });
    expect(await admin.refused('volume create no --size 1')).toContain('service is disabled');
    await admin.ok(`volume service set --enable ${host} cinder-volume`);
    await admin.ok(`volume host set --disable ${host}`);
    expect(await admin.refused('volume create no --size 1')).toContain('frozen');
    await admin.ok(`volume host set --enable ${host}`);
  });

  it('volume message explains why a volume could not be created', async () => {
    const { admin } = of();
    await admin.ok('volume type create odd --property volume_backend_name=elsewhere');
    await admin.ok('volume create no --size 1 --type odd');
    const { id } = await admin.until('volume show no', { status: 'error' });
    const by = '--project admin --project-domain Default --limit 1';
    const [notifications] = await admin.json(`volume message list ${by}`);
    expect(notifications).toMatchObject({ 'Resource UUID': id, 'Message Level': 'ERROR' });
    const shown = await admin.json(`volume message show ${notifications.ID}`);
    expect(shown.user_message).toContain('volume_backend_name');
    expect(await admin.json(`volume message list --marker ${notifications.ID}`)).toEqual([]);
    await admin.ok(`volume message delete ${notifications.ID}`);
    expect(await admin.json('volume message list')).toEqual([]);
    await admin.ok('volume delete no');
    await admin.untilDeleted('volume show no');
    await admin.ok('volume type delete odd');
  });

  it('block storage', async () => {
    const { admin } = of();
    const filters = await admin.json('block storage resource filter list');
    expect(column(filters, 'Resource')).toContain('volume');
    // This client treats a list as an iterator.
    const show = 'block storage resource filter show volume';
    expect(await admin.refused(show)).toContain('is not an iterator');
    // All controllers are equal, so there are no service clusters.
    const by = '--cluster c --binary cinder-volume --enabled --num-hosts 1 --num-down-hosts 1 --up';
    expect(await admin.json(`block storage cluster list --long ${by}`)).toEqual([]);
    expect(await admin.json('block storage cluster list --down --disabled')).toEqual([]);
    for (const command of [
      'block storage cluster show c --binary cinder-volume',
      'block storage cluster set c --binary cinder-volume --enable',
      'block storage cluster set c --disable --disable-reason tea',
    ])
      expect(await admin.refused(command)).toContain('Cluster c could not be found');
  });
}
