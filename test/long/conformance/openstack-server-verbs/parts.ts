/** Commands that attach and detach volumes, ports, addresses and security groups. */

import { expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

const show = 'server show uno';
const disks = 'server volume list uno';

export function partVerbs(of: GetClients): void {
  it('server add, update and remove volume', async () => {
    const { admin } = of();
    await admin.ok('volume create vol --size 1');
    await admin.until('volume show vol', { status: 'available' });
    expect(await admin.json('server add volume uno vol')).toMatchObject({ Device: '/dev/vdb' });
    const { id } = await admin.until('volume show vol', { status: 'in-use' });
    await admin.ok(`server volume update uno ${id} --delete-on-termination`);
    expect(await admin.json(disks)).toMatchObject([{ 'Delete On Termination?': true }]);
    await admin.ok(`server volume update uno ${id} --preserve-on-termination`);
    expect(await admin.json(disks)).toMatchObject([{ 'Delete On Termination?': false }]);
    await admin.ok('server remove volume uno vol');
    await admin.emptied(disks);
  });

  it('server add and remove port, network and fixed ip', async () => {
    const { admin, older } = of();
    const addresses = async () => (await admin.json(show)).addresses.red ?? [];
    await admin.ok('port create p1 --network red --fixed-ip ip-address=10.9.0.76');
    await admin.ok('server add port uno p1');
    await until(async () => expect(await addresses()).toContain('10.9.0.76'));
    await admin.ok('server remove port uno p1');
    await until(async () => expect(await addresses()).toHaveLength(1));
    await admin.ok('server add fixed ip uno red --fixed-ip-address 10.9.0.77');
    await until(async () => expect(await addresses()).toContain('10.9.0.77'));
    await older.ok('server add fixed ip uno red');
    await until(async () => expect(await addresses()).toHaveLength(3));
    // This client fails before it sends a request.
    const lost = await older.refused('server remove fixed ip uno 10.9.0.77');
    expect(lost.trim()).toBe('remove_fixed_ip');
    await admin.ok('server remove network uno red');
    await until(async () => expect(await addresses()).toHaveLength(0));
    await admin.ok('server add network uno red');
    await until(async () => expect(await addresses()).toHaveLength(1));
  });

  it('server add and remove floating ip and security group', async () => {
    const { admin, older } = of();
    const groups = async () => column((await admin.json(show)).security_groups, 'name');
    await admin.ok('security group create sg');
    await admin.ok('server add security group uno sg');
    await until(async () => expect(await groups()).toContain('sg'));
    await admin.ok('server remove security group uno sg');
    await until(async () => expect(await groups()).not.toContain('sg'));
    const { floating_ip_address: address } = await admin.json('floating ip create public');
    for (const client of [admin, older]) {
      await client.ok(`server add floating ip uno ${address}`);
      expect((await client.json(show)).addresses.red).toContain(address);
      await client.ok(`server remove floating ip uno ${address}`);
      expect((await client.json(show)).addresses.red).not.toContain(address);
    }
  });
}
