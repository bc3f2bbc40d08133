/** `openstack server …` on one server: attributes, power states, images and consoles. */
import { expect, it } from 'vitest';
import { column } from '../../../support/openstack-client.ts';
import { type GetClients, idleWithStatus } from './clients.ts';

const show = 'server show uno';

const states = [
  ...[['stop', 'SHUTOFF'] as const, ['start', 'ACTIVE'] as const],
  ...[['pause', 'PAUSED'] as const, ['unpause', 'ACTIVE'] as const],
  ...[['suspend', 'SUSPENDED'] as const, ['resume', 'ACTIVE'] as const],
  ...[['rescue --image blank', 'RESCUE'] as const, ['unrescue', 'ACTIVE'] as const],
  ...[['shelve', 'SHELVED_OFFLOADED'] as const, ['unshelve', 'ACTIVE'] as const],
  ...[['reboot --hard', 'ACTIVE'] as const, ['rebuild --image blank', 'ACTIVE'] as const],
];

export function serverVerbs(of: GetClients): void {
  it('server list, set and unset', async () => {
    const { admin } = of();
    await admin.ok('server set uno --property a=b --tag t --name due --description d');
    const set = await admin.json('server show due');
    expect(set).toMatchObject({ properties: { a: 'b' }, tags: ['t'], description: 'd' });
    await admin.ok('server unset due --property a --tag t --description');
    await admin.ok('server set due --name uno');
    expect(await admin.json(show)).toMatchObject({ properties: {}, tags: [], description: null });
    const [listed] = await admin.json('server list --long');
    expect(listed).toMatchObject({ Name: 'uno', Status: 'ACTIVE', Flavor: 'small' });
  });

  it('server stop, start and the other state changes', async () => {
    const { admin } = of();
    for (const [verb, status] of states) {
      await admin.ok(`server ${verb} uno`);
      await admin.until(show, idleWithStatus(status));
    }
    await admin.ok('server lock uno --reason tea');
    expect(await admin.json(show)).toMatchObject({ locked: true, locked_reason: 'tea' });
    await admin.ok('server unlock uno');
    expect(await admin.json(show)).toMatchObject({ locked: false });
  });

  it('server image, backup, dump and event', async () => {
    const { admin } = of();
    await admin.ok('server image create uno --name snap');
    await admin.until('image show snap', { status: 'active' });
    await admin.until(show, idleWithStatus('ACTIVE'));
    await admin.ok('server backup create uno --name back --type daily --rotate 1');
    await admin.until('image show back', { status: 'active' });
    await admin.until(show, idleWithStatus('ACTIVE'));
    await admin.ok('server dump create uno');
    const events = await admin.json('server event list uno');
    const actions = column(events, 'Action');
    expect(actions.slice(0, 3)).toEqual(['trigger_crash_dump', 'createBackup', 'createImage']);
    expect(actions.at(-1)).toBe('create');
    const event = await admin.json(`server event show uno ${events.at(-1)['Request ID']}`);
    expect(event).toMatchObject({ action: 'create' });
    expect(event.events.at(-1)).toMatchObject({ result: 'Success' });
  });

  it('console', async () => {
    const { admin } = of();
    expect(await admin.ok('console log show uno')).toContain('booting uno');
    expect(await admin.json('console url show uno --novnc')).toMatchObject({
      url: expect.stringMatching(/^http.*token/),
    });
  });

  it('server delete and restore', async () => {
    const { admin } = of();
    await admin.ok('server create gone --image blank --flavor small --nic none');
    const { id } = await admin.until('server show gone', idleWithStatus('ACTIVE'));
    await admin.ok('server delete gone');
    await admin.until(`server show ${id}`, idleWithStatus('SOFT_DELETED'));
    await admin.ok(`server restore ${id}`);
    await admin.until(`server show ${id}`, idleWithStatus('ACTIVE'));
    await admin.ok('server delete gone --force');
    await admin.untilDeleted(`server show ${id}`);
  });
}
