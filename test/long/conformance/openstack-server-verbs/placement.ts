/** Placement commands: `openstack resource …`, `trait …` and `allocation candidate …`. */
import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

export function placementVerbs(of: GetClients): void {
  it('resource class and trait', async () => {
    const { admin } = of();
    await admin.ok('resource class create CUSTOM_CARD');
    await admin.ok('resource class set CUSTOM_CARD');
    expect(column(await admin.json('resource class list'), 'name')).toContain('CUSTOM_CARD');
    expect(await admin.json('resource class show CUSTOM_CARD')).toEqual({ name: 'CUSTOM_CARD' });
    await admin.ok('trait create CUSTOM_QUIET');
    expect(column(await admin.json('trait list'), 'name')).toContain('CUSTOM_QUIET');
    expect(await admin.json('trait show CUSTOM_QUIET')).toEqual({ name: 'CUSTOM_QUIET' });
  });

  it('resource provider, its inventory, traits and aggregates', async () => {
    const { admin } = of();
    const { uuid } = await admin.json('resource provider create shelf');
    await admin.ok(`resource provider set ${uuid} --name board`);
    expect(await admin.json(`resource provider show ${uuid}`)).toMatchObject({ name: 'board' });
    expect(await admin.json('resource provider list --name board')).toHaveLength(1);
    const inventory = `resource provider inventory`;
    await admin.ok(`${inventory} set ${uuid} --resource CUSTOM_CARD=4`);
    await admin.ok(`${inventory} class set ${uuid} CUSTOM_CARD --total 8`);
    expect(await admin.json(`${inventory} show ${uuid} CUSTOM_CARD`)).toMatchObject({ total: 8 });
    expect(await admin.json(`${inventory} list ${uuid}`)).toMatchObject([{ total: 8, used: 0 }]);
    await admin.ok(`resource provider trait set ${uuid} --trait CUSTOM_QUIET`);
    const traits = `resource provider trait list ${uuid}`;
    expect(await admin.json(traits)).toEqual([{ name: 'CUSTOM_QUIET' }]);
    await admin.ok(`resource provider trait delete ${uuid}`);
    expect(await admin.json(traits)).toEqual([]);
    const aggregate = randomUUID();
    const { generation } = await admin.json(`resource provider show ${uuid}`);
    await admin.ok(
      `resource provider aggregate set ${uuid} --aggregate ${aggregate} --generation ${generation}`,
    );
    const aggregates = await admin.json(`resource provider aggregate list ${uuid}`);
    expect(aggregates).toEqual([{ uuid: aggregate }]);
  });

  it('allocations, candidates and usage', async () => {
    const { admin } = of();
    const [{ uuid }] = await admin.json('resource provider list --name board');
    const [candidate] = await admin.json('allocation candidate list --resource CUSTOM_CARD=2');
    expect(candidate['resource provider']).toBe(uuid);
    const consumer = randomUUID();
    const { id: project } = await admin.json('project show admin');
    const { id: user } = await admin.json('user show admin');
    const allocation = 'resource provider allocation';
    await admin.ok(
      `${allocation} set ${consumer} --allocation rp=${uuid},CUSTOM_CARD=2 --project-id ${project} --user-id ${user} --consumer-type CARD`,
    );
    const shown = await admin.json(`${allocation} show ${consumer}`);
    expect(shown).toMatchObject([{ resources: { CUSTOM_CARD: 2 } }]);
    const usage = { resource_class: 'CUSTOM_CARD', usage: 2 };
    expect(await admin.json(`resource provider usage show ${uuid}`)).toEqual([usage]);
    expect(await admin.json(`resource usage show ${project}`)).toContainEqual({
      resource_class: 'CARD',
      usage: { CUSTOM_CARD: 2, consumer_count: 1 },
    });
    await admin.ok(`${allocation} unset ${consumer} --provider ${uuid}`);
    expect(await admin.json(`${allocation} show ${consumer}`)).toEqual([]);
    expect(await admin.refused(`${allocation} delete ${consumer}`)).toMatch(/No allocations/);
    await admin.ok(`resource provider inventory delete ${uuid}`);
    await admin.ok(`resource provider delete ${uuid}`);
    await admin.ok('resource class delete CUSTOM_CARD');
    await admin.ok('trait delete CUSTOM_QUIET');
  });
}
