/** `openstack volume group …` and `consistency group …`, which show the same groups. */
import { expect, it } from 'vitest';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

// This client fails on these commands regardless of the response.
const broken = 'has no attribute';

export function groupVerbs(of: GetClients): void {
  it('volume group type', async () => {
    const { admin } = of();
    const created = await admin.json('volume group type create pair --private --description d');
    expect(created).toMatchObject({ Description: 'd', 'Is Public': false });
    await admin.ok('volume group type create many --public');
    await admin.ok('volume group type set many --private');
    await admin.ok('volume group type set pair --name duo --description e --property a=1 --public');
    const types = await admin.json('volume group type list');
    expect(types).toContainEqual(expect.objectContaining({ Name: 'duo', Properties: { a: '1' } }));
    await admin.ok('volume group type set duo --no-property');
    const after = await admin.json('volume group type list');
    expect(after).toContainEqual(expect.objectContaining({ Name: 'duo', Properties: {} }));
    expect(await admin.refused('volume group type list --default')).toContain('could not be found');
    expect(await admin.refused('volume group type show duo')).toContain(broken);
    await admin.ok('volume group type delete many');
    expect(column(await admin.json('volume group type list'), 'Name')).not.toContain('many');
  });

  it('volume group', async () => {
    const { admin } = of();
    const create = 'volume group create duo __DEFAULT__ --availability-zone nova';
    const created = await admin.json(`${create} --name g --description d`);
    expect(created).toMatchObject({ Name: 'g', Description: 'd', Status: 'available' });
    await admin.ok('volume group set g --name h --description e');
    expect(await admin.json('volume group list --all-projects')).toMatchObject([{ Name: 'h' }]);
    const show = 'volume group show h --volumes --no-volumes --replication-targets';
    expect(await admin.refused(`${show} --no-replication-targets`)).toContain(broken);
    expect(await admin.refused('volume group snapshot create h')).toContain('is empty');
    const failover = 'volume group failover h --secondary-backend-id there';
    for (const command of [
      'volume group set h --enable-replication',
      'volume group set h --disable-replication',
      `${failover} --allow-attached-volume`,
      `${failover} --disallow-attached-volume`,
    ])
      expect(await admin.refused(command)).toMatch(/Invalid Group: .*replicat.*HTTP 400/);
    await admin.ok('volume group delete --force h');
    await admin.emptied('volume group list');
    await admin.ok('volume group type delete duo');
  });

  it('consistency group', async () => {
    const { admin } = of();
    const create = 'consistency group create cg --volume-type __DEFAULT__ --description d';
    const { id } = await admin.json(`${create} --availability-zone nova`);
    await admin.ok('volume create a --size 1 --consistency-group cg');
    await admin.ok('volume create b --size 1');
    await admin.until('volume show b', { status: 'available', consistencygroup_id: null });
    await admin.ok('consistency group add volume cg b');
    for (const name of ['a', 'b'])
      await admin.until(`volume show ${name}`, { status: 'available', consistencygroup_id: id });
    await admin.ok('consistency group set cg --name both --description e');
    expect(await admin.json('consistency group show both')).toMatchObject({ description: 'e' });
    const listed = await admin.json('consistency group list --all-projects --long');
    expect(listed).toMatchObject([{ Name: 'both', Status: 'available' }]);
  });

  it('consistency group snapshot, and volume group snapshot of the same', async () => {
    const { admin } = of();
    await admin.ok('consistency group snapshot create at --consistency-group both --description d');
    await admin.until('consistency group snapshot show at', { status: 'available' });
    const by = '--all-projects --status available --consistency-group both';
    const listed = await admin.json(`consistency group snapshot list --long ${by}`);
    expect(listed).toMatchObject([{ Name: 'at', Description: 'd' }]);
    expect(await admin.json('volume snapshot list --name at')).toHaveLength(2);
    const later = 'volume group snapshot create both --name later --description e';
    expect(await admin.json(later)).toMatchObject({ Name: 'later' });
    await admin.until('consistency group snapshot show later', { status: 'available' });
    expect(await admin.refused('volume group snapshot show later')).toContain(broken);
    const names = column(await admin.json('volume group snapshot list --all-projects'), 'Name');
    expect(names).toEqual(['later', 'at']);
    await admin.ok('volume group snapshot delete later');
    await admin.untilDeleted('consistency group snapshot show later');
  });

  it('consistency group create from another or its snapshot', async () => {
    const { admin } = of();
    // The request succeeds, but the client cannot print the response.
    const copy = 'consistency group create';
    const snapshot = '--consistency-group-snapshot at';
    expect(await admin.refused(`${copy} then ${snapshot}`)).toContain(broken);
    expect(await admin.refused(`${copy} now --consistency-group-source both`)).toContain(broken);
    const all = await admin.json('volume list');
    // The copies have no names.
    expect(column(all, 'Name')).toEqual([null, null, null, null, 'b', 'a']);
    for (const id of column(all, 'ID'))
      await admin.until(`volume show ${id}`, { status: 'available' });
    expect(await admin.refused('consistency group delete now')).toContain('still contains volumes');
    await admin.ok('consistency group snapshot delete at');
    await admin.untilDeleted('consistency group snapshot show at');
    await admin.ok('consistency group remove volume both b');
    await admin.ok('consistency group delete --force both then now');
    for (const name of ['both', 'then', 'now'])
      await admin.untilDeleted(`consistency group show ${name}`);
    expect(column(await admin.json('volume list'), 'Name')).toEqual(['b']);
    await admin.ok('volume delete b');
  });
}
