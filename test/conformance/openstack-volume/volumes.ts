/** `openstack volume create`, `list`, `set`, `migrate` and `delete`. */
import * as fs from 'node:fs';
import { expect, it } from 'vitest';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function volumeVerbs(of: GetClients): void {
  it('volume create, empty and from each kind of source', async () => {
    const { admin, cloud } = of();
    const flags = '--availability-zone nova --property colour=blue --hint near=far';
    const created = await admin.json(
      `volume create one --size 1 --description first --type __DEFAULT__ ${flags} --bootable --read-only`,
    );
    expect(created).toMatchObject({
      name: 'one',
      size: 1,
      description: 'first',
      type: '__DEFAULT__',
      availability_zone: 'nova',
      properties: { colour: 'blue' },
    });
    const one = await admin.until('volume show one', { status: 'available', bootable: 'true' });
    expect(one.properties).toEqual({ colour: 'blue', readonly: 'True' });
    await admin.ok('volume create plain --size 1 --non-bootable --read-write');
    const plain = await admin.until('volume show plain', { status: 'available' });
    expect(plain).toMatchObject({ bootable: 'false', properties: { readonly: 'False' } });

    await admin.ok('volume snapshot create s1 --volume one');
    const { id: snapshot } = await admin.until('volume snapshot show s1', { status: 'available' });
    await admin.ok('volume create copy --snapshot s1');
    const copied = { status: 'available', size: 1, snapshot_id: snapshot, bootable: 'true' };
    await admin.until('volume show copy', copied);
    await admin.ok('volume create twin --source one --size 2');
    await admin.until('volume show twin', { status: 'available', size: 2, source_volid: one.id });
    const file = `${cloud.data}/small.raw`;
    fs.writeFileSync(file, Buffer.alloc(2 ** 20, 7));
    await admin.ok(`image create small --disk-format raw --file ${file}`);
    await admin.until('image show small', { status: 'active' });
    await admin.ok('volume create booted --image small --size 1');
    const booted = await admin.until('volume show booted', { status: 'available' });
    expect(booted).toMatchObject({
      bootable: 'true',
      volume_image_metadata: { image_name: 'small' },
    });
  });

  it('volume list, with each filter', async () => {
    const { admin, member } = of();
    const names = async (by: string) => column(await admin.json(`volume list ${by}`), 'Name');
    const all = ['booted', 'twin', 'copy', 'plain', 'one'];
    expect(await names('--project admin --project-domain Default')).toEqual(all);
    expect(await names('--user admin --user-domain Default --status available')).toEqual(all);
    expect(await names('--name one')).toEqual(['one']);
    expect(await names('--project other')).toEqual([]);
    const [first] = await admin.json('volume list --all-projects --limit 1 --long');
    expect(first).toMatchObject({ Name: 'booted', Type: '__DEFAULT__', Bootable: 'true' });
    expect(await names(`--marker ${first.ID} --limit 2`)).toEqual(['twin', 'copy']);
    expect(await member.json('volume list --all-projects')).toEqual([]);
  });

  it('volume set and unset', async () => {
    const { admin } = of();
    await admin.ok('volume type create quick');
    await admin.ok('volume set twin --name trio --size 3 --description third');
    await admin.until('volume show trio', { size: 3, description: 'third', status: 'available' });
    const more = '--property b=2 --image-property os=linux --image-property cpu=arm';
    await admin.ok(`volume set trio --no-property --property a=1 ${more} --non-bootable`);
    await admin.ok('volume unset trio --property a --image-property cpu');
    await admin.ok('volume set trio --bootable --read-only');
    const set = await admin.json('volume show trio');
    expect(set).toMatchObject({ bootable: 'true', properties: { b: '2', readonly: 'True' } });
    expect(set.properties).not.toHaveProperty('a');
    expect(set.volume_image_metadata).toMatchObject({ os: 'linux' });
    expect(set.volume_image_metadata).not.toHaveProperty('cpu');
    await admin.ok('volume set trio --read-write --non-bootable');
    await admin.ok('volume set trio --type quick --retype-policy on-demand');
    await admin.until('volume show trio', { type: 'quick', status: 'available' });
    await admin.ok('volume set trio --state error');
    expect(await admin.json('volume show trio')).toMatchObject({ status: 'error' });
    await admin.ok('volume set trio --state available');
    // The attachment status follows the real attachments, and cannot be overridden.
    await admin.ok('volume set trio --attached');
    expect(await admin.json('volume show trio')).toMatchObject({ status: 'available' });
    await admin.ok('volume set trio --detached');
    expect(await admin.refused('volume set trio --size 1')).toContain('must be greater than 3');
  });

  it('volume migrate reports that there is no other back end', async () => {
    const { admin } = of();
    const { 'os-vol-host-attr:host': here } = await admin.json('volume show one');
    expect(await admin.refused(`volume migrate one --host ${here}`)).toContain('must be different');
    const there = '--host there@pileus#pileus --force-host-copy --lock-volume';
    expect(await admin.refused(`volume migrate one ${there}`)).toContain('No available service');
  });

  it('volume delete, with snapshots and by force', async () => {
    const { admin } = of();
    expect(await admin.refused('volume delete one')).toContain('dependent snapshots');
    await admin.ok('volume delete --purge one');
    await admin.untilDeleted('volume show one');
    expect(await admin.json('volume snapshot list')).toEqual([]);
    await admin.ok('volume set trio --state creating');
    expect(await admin.refused('volume delete trio')).toContain('must be available');
    await admin.ok('volume delete --force trio');
    await admin.ok('volume delete copy plain booted');
    for (const name of ['trio', 'copy', 'plain', 'booted'])
      await admin.untilDeleted(`volume show ${name}`);
    await admin.ok('volume type delete quick');
    await admin.ok('image delete small');
  });
}
