/** Commands for quotas, limits, usage and general information. */
import { expect, it } from 'vitest';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function quotaVerbs(of: GetClients): void {
  it('quota, limits and usage', async () => {
    const { admin } = of();
    await admin.ok('project create small');
    await admin.ok('quota set small --instances 3 --cores 7');
    const quota = await admin.json('quota show small');
    expect(quota).toMatchObject({ instances: 3, cores: 7 });
    expect(await admin.json('quota list --compute')).toMatchObject([{ Instances: 3, Cores: 7 }]);
    const limits = await admin.json('limits show --absolute');
    expect(limits).toContainEqual({ Name: 'totalInstancesUsed', Value: 1 });
    const { id } = await admin.json('project show admin');
    expect(column(await admin.json('usage list'), 'Project')).toEqual([id]);
    const names = column((await admin.json('usage show')).Servers, 'name');
    expect(names).toContain('uno');
  });

  it('extension, versions and configuration', async () => {
    const { admin } = of();
    const extensions = await admin.json('extension list --compute');
    expect(column(extensions, 'Alias')).toContain('os-server-groups');
    expect(await admin.json('extension show router')).toMatchObject({ alias: 'router' });
    const versions = await admin.json('versions show --service compute');
    expect(versions).toMatchObject([{ Status: 'CURRENT' }]);
    expect(await admin.json('configuration show')).toMatchObject({ region_name: 'RegionOne' });
  });

  it('project cleanup and purge', async () => {
    const { admin } = of();
    await admin.ok('role add member --user admin --project small');
    // The client warns that Swift's endpoint has no version document.
    const dry = await admin.run('project cleanup --project small --dry-run');
    expect([dry.code, dry.stdout.trim()], dry.stderr).toEqual([0, '']);
    const purged = await admin.run('project purge --project small');
    expect(purged).toMatchObject({ code: 0, stderr: expect.stringMatching(/^Deleting project/) });
    expect(await admin.refused('project show small')).toContain('No project');
  });
}
