import { expect, test, vi } from 'vitest';
import { MemberStatus } from './member-status.ts';

test('a member warns of release 0.5.0 in the part that an old controller asks for', async () => {
  const controller = { name: 'a', version: '0.5.0' };
  const mesh = { self: { name: 'b' }, offer: vi.fn(), verdict: () => ({ members: [controller] }) };
  new MemberStatus({ core: { mesh, files: { refusals: [] } }, jobs: async () => [] } as never);
  const offered = mesh.offer.mock.lastCall?.[1];
  expect((await offered.part()).notes).toEqual([expect.stringContaining('0.5.0 still runs on a,')]);
  controller.version = '0.6.0';
  expect((await offered.part()).notes).toEqual([]);
});
