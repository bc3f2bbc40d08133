/** `openstack volume type …` and `openstack volume qos …`. */
import { expect, it } from 'vitest';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function typeVerbs(of: GetClients): void {
  it('volume type', async () => {
    const { admin, member } = of();
    const encrypted =
      '--encryption-provider luks --encryption-cipher aes-xts-plain64 --encryption-key-size 256 --encryption-control-location back-end';
    const created = await admin.json(
      `volume type create own --private --project other --project-domain Default --description d --property a=1 --property "multiattach=<is> True" ${encrypted}`,
    );
    const encryption = { provider: 'luks', cipher: 'aes-xts-plain64', key_size: 256 };
    expect(created).toMatchObject({ is_public: false, encryption, properties: { a: '1' } });
    await admin.ok('volume type create all --public');
    expect(column(await member.json('volume type list'), 'Name').sort()).toEqual([
      ...['__DEFAULT__', 'all', 'own'],
    ]);
    expect(column(await admin.json('volume type list --private'), 'Name')).toEqual(['own']);
    expect(column(await admin.json('volume type list --public'), 'Name')).not.toContain('own');
    const [standard] = await admin.json('volume type list --default');
    expect(standard.Name).toBe('__DEFAULT__');
    const [listed] = await admin.json('volume type list --private --long --encryption-type');
    expect(listed).toMatchObject({ Description: 'd', Encryption: encryption });

    await admin.ok('volume type unset own --project other --project-domain Default --property a');
    expect(await member.refused('volume type show own')).toContain('No volumetype');
    const again = '--project other --project-domain Default --property b=2';
    await admin.ok(`volume type set own --name mine --description e ${again}`);
    await admin.ok(
      'volume type set mine --encryption-key-size 512 --encryption-provider luks2 --encryption-cipher aes-xts-plain64 --encryption-control-location front-end',
    );
    const set = await admin.json('volume type show mine --encryption-type');
    expect(set).toMatchObject({
      description: 'e',
      encryption: { provider: 'luks2', key_size: 512 },
      properties: { b: '2', multiattach: '<is> True' },
    });
    expect(set.access_project_ids).toHaveLength(1);
    await admin.ok('volume type unset mine --encryption-type');
    expect((await admin.json('volume type show mine --encryption-type')).encryption).toEqual({});
    await admin.ok('volume type delete mine');
  });

  it('volume qos', async () => {
    const { admin } = of();
    const created = 'volume qos create slow --consumer front-end --property total_iops_sec=500';
    expect(await admin.json(created)).toMatchObject({ consumer: 'front-end' });
    await admin.ok('volume qos set slow --property x=1 --property read_iops_sec=100');
    await admin.ok('volume qos unset slow --property x');
    await admin.ok('volume qos associate slow all');
    const properties = { total_iops_sec: '500', read_iops_sec: '100' };
    const shown = await admin.json('volume qos show slow');
    expect(shown).toMatchObject({ associations: ['all'], properties });
    expect(shown.properties).not.toHaveProperty('x');
    expect(await admin.json('volume qos list')).toMatchObject([{ Associations: ['all'] }]);
    expect(await admin.refused('volume qos delete slow')).toContain('still in use');
    await admin.ok('volume qos disassociate slow --volume-type all');
    await admin.ok('volume qos associate slow all');
    await admin.ok('volume qos disassociate slow --all');
    await admin.ok('volume qos associate slow all');
    await admin.ok('volume qos delete --force slow');
    expect((await admin.json('volume type show all')).qos_specs_id).toBe(null);
    await admin.ok('volume type delete all');
  });
}
