import { expect, test } from 'vitest';
import { FakeMembers } from '../testing/fake-members.ts';
import { successionStepMs, Takeover } from './takeover.ts';

/** The seconds and names of the attempts, if the controller `a` does not lead and all fail. */
async function attempts(names: string, down: string, seconds: number): Promise<string[]> {
  const members = new FakeMembers([...names]);
  for (const name of down) members.down.add(name);
  const made: string[] = [];
  let nowMs = 0;
  const leadership = {
    current: () => ({ name: 'a', term: 1 }),
    isLeading: () => false,
    highestTerm: () => 1,
    controlPlane: () => ({ isListening: false, failedStarts: 0 }),
  };
  const { shared, context } = members;
  const takeovers = [...names]
    .filter((name) => !down.includes(name))
    .map((name) => {
      const parts = { peers: members.peersOf(name), leadership, shared, context };
      return new Takeover(parts, async () => void made.push(`${nowMs / 1000} ${name}`));
    });
  for (; nowMs < seconds * 1000; nowMs += successionStepMs)
    for (const takeover of takeovers) await takeover.step();
  return made;
}

test('the successors of a dead controller take turns', async () => {
  expect(await attempts('abc', 'a', 20)).toEqual(['3 b', '10.5 c', '18.5 b']);
});

test('a controller that runs gets time to resume or to hand over', async () => {
  expect(await attempts('abc', '', 12)).toEqual(['10 b']);
});

test('a minority and the second of two members do not take over', async () => {
  expect(await attempts('abcde', 'abc', 30)).toEqual([]);
  expect(await attempts('ab', '', 30)).toEqual([]);
});
