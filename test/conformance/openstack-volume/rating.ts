/** `openstack rating …`: the costs of the current month. */

import { expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

const prices = `
currency: EUR
valid_from: 2020-01-01
lines:
  - { name: Disks, kind: volume, unit: GiB, quantity: size_gib, price: 1000000, per: hour }
`;

export function ratingVerbs(of: GetClients): void {
  it('rating info, module, summary, total, report, dataframes', async () => {
    const { admin, member, cloud } = of();
    const token = await admin.ok('token issue -f value -c id');
    const set = await fetch(`${cloud.info.endpoints.api}/rating/v1/price_books`, {
      method: 'POST',
      headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json' },
      body: JSON.stringify({ text: prices }),
    });
    expect(set.status, await set.text()).toBe(201);
    const { id } = await admin.json('volume create --size 1 rated');
    const project = await admin.ok('token issue -f value -c project_id');
    const own = `rating summary get -t ${project} -g tenant_id res_type`;
    const rate = async () => Number((await admin.json(own))[0]?.Rate ?? 0);
    await until(async () => expect(await rate()).toBeGreaterThan(0));
    const [row] = await admin.json(`${own} -s volume -b 2020-01-01T00:00:00`);
    expect(row).toMatchObject({ 'Resource Type': 'volume', 'Begin Time': '2020-01-01T00:00:00' });
    for (const command of ['report tenant list', 'summary get -a -g tenant_id'])
      expect(column(await admin.json(`rating ${command}`), 'Tenant ID')).toContain(project);
    expect((await admin.json('rating dataframes get'))[0].Resources[0].service).toBe('volume');
    expect(column(await admin.json('rating info metric list'), 'Metric')).toContain('server');
    expect(column(await admin.json('rating module list'), 'Module')).toEqual(['price-book']);
    expect(await admin.refused('rating hashmap service list')).toContain('price books');

    const seen = await member.json('rating summary get -g tenant_id');
    expect(column(seen, 'Tenant ID')).not.toContain(project);
    expect(await member.refused(own)).toContain('403');
    await admin.ok(`volume delete ${id}`);
    await admin.untilDeleted(`volume show ${id}`);
  });
}
