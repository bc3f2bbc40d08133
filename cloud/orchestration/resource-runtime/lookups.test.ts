import { expect, test } from 'vitest';
import type { ValueMap } from '../template/value-types.ts';
import type { Lookup } from '../types/schema.ts';
import { Lookups } from './lookups.ts';

function find(lookup: Lookup, ...found: ValueMap[]): Promise<string> {
  const all = found.map((one) => ({ ...one, name: 'x' }));
  const listing = { networks: all, images: all };
  const send = async ({ path }: { path: string }) => (path.includes('?') ? listing : undefined);
  return new Lookups(send, 'mine').find(lookup, 'x');
}

test("a name means the project's own resource, then the operator's, then a shared one", async () => {
  const shared = { id: 'shared', project_id: 'other', 'router:external': true };
  const offered = { ...shared, id: 'offered', is_default: true };
  const own = { id: 'own', project_id: 'mine' };
  expect(await find('neutron.network', shared, offered, own)).toBe('own');
  expect(await find('neutron.network', shared, offered)).toBe('offered');
  expect(await find('neutron.network', shared)).toBe('shared');
  await expect(find('neutron.network', shared, own, own)).rejects.toMatchObject({
    kind: 'invalid',
  });

  const images = ['shared', 'public'].map((id) => ({ id, visibility: id, owner: 'other' }));
  expect(await find('glance.image', ...images)).toBe('public');
  expect(await find('glance.image', ...images, { id: 'own', owner: 'mine' })).toBe('own');
});
