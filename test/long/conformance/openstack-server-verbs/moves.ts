/** Commands that resize, migrate or evacuate a server. */

import { expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { column } from '../../../support/openstack-client.ts';
import { type GetClients, idleWithStatus } from './clients.ts';

const show = 'server show uno';
const on = 'OS-EXT-SRV-ATTR:host';

export function moveVerbs(of: GetClients): void {
  it('server resize and migrate, confirmed and reverted', async () => {
    const { admin } = of();
    for (const [go, end] of [
      ['resize --flavor more', 'resize revert'],
      ['resize --flavor more', 'resize confirm'],
      ['migrate', 'migrate revert'],
      ['migrate', 'migrate confirm'],
      ['migrate', 'migration revert'],
      ['migrate', 'migration confirm'],
    ]) {
      await admin.ok(`server ${go} uno`);
      await admin.until(show, idleWithStatus('VERIFY_RESIZE'));
      // Two of these commands print a deprecation warning.
      expect(await admin.run(`server ${end} uno`)).toMatchObject({ code: 0 });
      await admin.until(show, idleWithStatus('ACTIVE'));
    }
    const moves = await admin.json('server migration list --server uno');
    expect(column(moves, 'Status').sort()).toEqual([
      ...['confirmed', 'confirmed', 'confirmed', 'reverted', 'reverted', 'reverted'],
    ]);
  });

  it('server migrate --live-migration, and a finished migration cannot be forced or aborted', async () => {
    const { admin } = of();
    const before = (await admin.json(show))[on];
    await admin.ok('server migrate uno --live-migration');
    const live = 'server migration list --server uno --type live-migration';
    await until(async () =>
      expect(column(await admin.json(live), 'Status')).toEqual(['completed']),
    );
    expect((await admin.json(show))[on]).not.toBe(before);
    const [{ Id: id }] = await admin.json(live);
    for (const verb of ['abort', 'force complete', 'show'])
      expect(await admin.refused(`server migration ${verb} uno ${id}`)).toMatch(
        /not found|is completed/,
      );
  });

  it('server evacuate, from a host that is forced down', async () => {
    const { admin } = of();
    const before = (await admin.json(show))[on];
    expect(await admin.refused('server evacuate uno')).toMatch(/still in use/);
    await admin.ok(`compute service set ${before} nova-compute --down`);
    // The evacuation starts, but this client fails on the response, which is empty since 2.14.
    expect(await admin.refused('server evacuate uno')).toContain("no attribute 'to_dict'");
    const { [on]: after } = await admin.until(show, idleWithStatus('ACTIVE'));
    expect(after).not.toBe(before);
    await admin.ok(`compute service set ${before} nova-compute --up`);
  });
}
