/** `openstack volume snapshot …` and `openstack volume backup …`. */
import { expect, it } from 'vitest';
import type { GetClients } from './clients.ts';

export function snapshotVerbs(of: GetClients): void {
  it('volume snapshot', async () => {
    const { admin } = of();
    await admin.ok('volume create disk --size 1');
    const { id } = await admin.until('volume show disk', { status: 'available' });
    const created = await admin.json(
      'volume snapshot create s --volume disk --description d --property a=1 --property b=2',
    );
    expect(created).toMatchObject({ name: 's', description: 'd', volume_id: id, size: 1 });
    await admin.until('volume snapshot show s', { status: 'available' });
    await admin.ok('volume snapshot set s --name t --description e --property c=3');
    await admin.ok('volume snapshot unset t --property a');
    const properties = { b: '2', c: '3' };
    expect(await admin.json('volume snapshot show t')).toMatchObject({
      description: 'e',
      properties,
    });
    await admin.ok('volume snapshot set t --no-property --state error');
    const by = '--all-projects --project admin --project-domain Default --name t --status error';
    const listed = await admin.json(`volume snapshot list --long ${by} --volume disk --limit 1`);
    expect(listed).toMatchObject([{ Name: 't', Status: 'error', Properties: {}, Volume: id }]);
    expect(await admin.json(`volume snapshot list --marker ${created.id}`)).toEqual([]);
    expect(
      await admin.refused('volume snapshot create u --volume disk --remote-source source-name=x'),
    ).toContain('invalid backend reference');
    await admin.ok('volume snapshot set t --state creating');
    expect(await admin.refused('volume snapshot delete t')).toContain('must be available or error');
    await admin.ok('volume snapshot delete --force t');
    await admin.untilDeleted('volume snapshot show t');
  });

  it('volume backup', async () => {
    const { admin } = of();
    const create = 'volume backup create disk --container boxes';
    const more = '--description d --property k=v --availability-zone nova --no-incremental';
    await admin.ok(`${create} --name full ${more}`);
    expect(await admin.until('volume backup show full', { status: 'available' })).toMatchObject({
      container: 'boxes',
      description: 'd',
      metadata: { k: 'v' },
      is_incremental: false,
    });
    await admin.ok('volume snapshot create s --volume disk');
    const snapshot = await admin.until('volume snapshot show s', { status: 'available' });
    await admin.ok(`${create} --name next --incremental --snapshot s`);
    const next = await admin.until('volume backup show next', { status: 'available' });
    expect(next).toMatchObject({ is_incremental: true, snapshot_id: snapshot.id });

    await admin.ok('volume backup set full --name whole --description e --property l=w');
    await admin.ok('volume backup unset whole --property k');
    const whole = await admin.json('volume backup show whole');
    expect(whole).toMatchObject({ description: 'e', metadata: { l: 'w' } });
    await admin.ok('volume backup set whole --no-property --state error');
    const by = '--name whole --status error --volume disk --all-projects --limit 1';
    const [listed] = await admin.json(`volume backup list --long ${by}`);
    expect(listed).toMatchObject({ Name: 'whole', Container: 'boxes', Status: 'error' });
    expect(await admin.json(`volume backup list --marker whole`)).toEqual([]);
    await admin.ok('volume backup set whole --state available');
  });

  it('volume backup restore, record export and import', async () => {
    const { admin } = of();
    // The request succeeds, but this client cannot print the response.
    const printed = 'cannot unpack non-iterable VolumeBackupsRestore';
    expect(await admin.refused('volume backup restore next back')).toContain(printed);
    const back = await admin.until('volume show back', { status: 'available' });
    expect(await admin.refused('volume backup restore next back')).toContain('already exists');
    expect(await admin.refused('volume backup restore next back --force')).toContain(printed);
    expect((await admin.until('volume show back', { status: 'available' })).id).toBe(back.id);

    const record = await admin.json('volume backup record export next');
    const { backup_service: service, backup_url: url } = record;
    const take = `volume backup record import ${service}`;
    expect(await admin.refused(`${take} ${url}`)).toContain('exists');
    // The same objects under another ID, as if the record came from another cloud.
    const id = '9f0b7a64-2a52-4a0e-9b3e-7f2f0d9f4c15';
    const other = { ...JSON.parse(Buffer.from(url, 'base64').toString()), id, name: 'taken' };
    await admin.ok(`${take} ${Buffer.from(JSON.stringify(other)).toString('base64')}`);
    await admin.refused('volume backup restore taken again');
    await admin.until('volume show again', { status: 'available' });
    expect(await admin.refused('volume backup delete whole')).toContain(
      'Incremental backups exist',
    );
    await admin.ok('volume backup delete taken');
    await admin.untilDeleted('volume backup show taken');
    await admin.ok('volume backup delete --force next');
    await admin.untilDeleted('volume backup show next');
    await admin.ok('volume backup delete whole');
    await admin.ok('volume delete --purge disk');
    await admin.ok('volume delete back again');
    await admin.emptied('volume backup list');
    await admin.emptied('volume list');
  });
}
