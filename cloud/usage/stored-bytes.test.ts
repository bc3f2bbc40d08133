import { expect, it } from 'vitest';
import { Failure, systemClock, VirtualClock } from '#common';
import { TestDatabase } from '../state/testing/engines.ts';
import { usageMigrations } from './migrations.ts';
import { listUsage } from './reading.ts';
import { writeStoredBytes } from './stored-bytes.ts';

function memoryNotes() {
  const notes = new Map<string, string>();
  return {
    recall: async (name: string) => notes.get(name),
    note: async (name: string, text: string) => void notes.set(name, text),
  };
}

it('an interrupted round of stored bytes resumes, and one failing account stops no other', async () => {
  const database = new TestDatabase('sqlite');
  try {
    const [clock, stopping] = [new VirtualClock(), new AbortController()];
    const counted: string[] = [];
    const usage = async (projectId: string) => {
      counted.push(projectId);
      await clock.advance(20_000);
      if (counted.length === 2) stopping.abort();
      if (projectId === 'c') throw new Failure('unreachable', 'no-quorum', 'No quorum');
      return { containers: 0, objects: 0, bytes: 0 };
    };
    const parts = {
      clock,
      state: await database.open([usageMigrations]),
      projectIds: async () => ['a', 'b', 'c', 'd'],
      notes: memoryNotes(),
      totalsOf: usage,
    };
    await writeStoredBytes(parts, { signal: stopping.signal });
    await expect(writeStoredBytes(parts)).rejects.toThrow('No quorum');
    expect(counted.join('')).toBe('abcdab');
  } finally {
    await database.remove();
  }
});

it('the totals of the object store are spans of their project, until nothing is left', async () => {
  const database = new TestDatabase('sqlite');
  try {
    const state = await database.open([usageMigrations]);
    const nothing = { containers: 0, objects: 0, bytes: 0 };
    const totals = new Map([['p', { ...nothing, containers: 1, objects: 2, bytes: 30 }]]);
    const projects = ['p', 'empty'];
    const look = () =>
      writeStoredBytes({
        state,
        clock: systemClock,
        projectIds: async () => projects,
        notes: memoryNotes(),
        totalsOf: async (projectId) => totals.get(projectId) ?? nothing,
      });
    const told = async () => {
      const all = { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 100 };
      const spans = await listUsage(state.db, all);
      return spans.map(({ projectId, facts, toUs }) => [
        projectId,
        facts.bytes,
        toUs === undefined,
      ]);
    };
    await look();
    await look();
    expect(await told()).toEqual([['p', 30, true]]);
    totals.set('p', { ...nothing, containers: 1, objects: 3, bytes: 40 });
    await look();
    // A project that is gone may have left objects: they count until they are gone, too.
    projects.shift();
    await look();
    expect(await told()).toEqual([
      ['p', 30, false],
      ['p', 40, true],
    ]);
    totals.clear();
    await look();
    expect((await told()).map(([, , lasts]) => lasts)).toEqual([false, false]);
  } finally {
    await database.remove();
  }
});
