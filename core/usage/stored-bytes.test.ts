import { expect, it } from 'vitest';
import { Failure, systemClock, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { TestDatabase } from '../state/testing/engines.ts';
import { usageMigrations } from './migrations.ts';
import { listUsage } from './reading.ts';
import { writeStoredBytes } from './stored-bytes.ts';

function memoryNotes() {
  const notes = new Map<string, string>();
  return {
    readCursor: async (name: string) => notes.get(name),
    writeCursor: async (name: string, text: string) => void notes.set(name, text),
  };
}

it('an interrupted round resumes, and a failing account does not stop the others', async () => {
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
    await expect(writeStoredBytes(parts)).rejects.toThrow(withCode('no-quorum'));
    expect(counted.join('')).toBe('abcdab');
  } finally {
    await database.remove();
  }
});

it("records a project's stored bytes as usage spans until its account is empty", async () => {
  const database = new TestDatabase('sqlite');
  try {
    const state = await database.open([usageMigrations]);
    const nothing = { containers: 0, objects: 0, bytes: 0 };
    const totals = new Map([['p', { ...nothing, containers: 1, objects: 2, bytes: 30 }]]);
    const projects = ['p', 'empty'];
    const poll = () =>
      writeStoredBytes({
        state,
        clock: systemClock,
        projectIds: async () => projects,
        notes: memoryNotes(),
        totalsOf: async (projectId) => totals.get(projectId) ?? nothing,
      });
    const recorded = async () => {
      const all = { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 100 };
      const spans = await listUsage(state.db, all);
      return spans.map(({ projectId, facts, toUs }) => [
        projectId,
        facts.bytes,
        toUs === undefined,
      ]);
    };
    await poll();
    await poll();
    expect(await recorded()).toEqual([['p', 30, true]]);
    totals.set('p', { ...nothing, containers: 1, objects: 3, bytes: 40 });
    await poll();
    // The objects of a deleted project are billed until they are deleted too.
    projects.shift();
    await poll();
    expect(await recorded()).toEqual([
      ['p', 30, false],
      ['p', 40, true],
    ]);
    totals.clear();
    await poll();
    expect((await recorded()).map(([, , lasts]) => lasts)).toEqual([false, false]);
  } finally {
    await database.remove();
  }
});
