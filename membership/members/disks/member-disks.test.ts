import { expect, test, vi } from 'vitest';
import { noObservers, silentLogger, VirtualClock } from '#common';
import { MemberDisks } from './member-disks.ts';

test.each([
  ['has just arrived', ['other'], 0],
  ['was its own', ['self', 'other'], 1],
])(
  'a member lets go of a hung disk only if it has owned it: one that %s',
  async (_, owners, forgotten) => {
    const clock = new VirtualClock();
    const files = {
      existsSync: () => true,
      readFileSync: () => 'd1 mark',
      promises: { readFile: () => new Promise(() => undefined) },
    };
    const folder = { files, clock, path: (...parts: string[]) => parts.join('/') };
    const member = { id: '', devices: [{ id: 0 }] };
    const entry = { value: { files: {} } };
    const masterKeys = { findKeyOfRecord: () => undefined };
    const core = {
      log: silentLogger,
      observers: noObservers,
      mesh: { self: { id: 'self' } },
      membership: { local: new Map([[0, {}]]) },
      record: { value: { members: [member] }, state: { committed: entry, accepted: entry } },
      disks: { claimed: () => [], note: () => undefined },
    };
    // What follows it would change the data folder.
    const forget = vi.fn(() => expect.unreachable('let go'));
    const disks = new MemberDisks({ core, folder, masterKeys, ownDevices: { forget } } as never);
    const outcomes = [];
    for (member.id of owners)
      outcomes.push(...(await Promise.allSettled([disks.review(), clock.advance(10_000)])));
    expect(forget).toHaveBeenCalledTimes(forgotten);
    expect(outcomes.filter(({ status }) => status === 'rejected')).toHaveLength(forgotten);
  },
);
