import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryBudget, silentLogger, startJob, VirtualClock, WorkHealth } from '#common';
import { withCode } from '#common/testing/failures';
import { workProblem } from '#membership/status/failing-work';
import { CrashRecord, type CrashRecordParts } from './crash-record.ts';

const killed = { lastEnd: 'was ended by SIGKILL', limitBytes: 256 * 2 ** 20 };

function machine() {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-crashes-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  fs.mkdirSync(join(root, 'run'));
  const folder = { files: fs, path: (...names: string[]) => join(root, ...names) };
  /** A process whose jobs are in the middle of a step. It dies by being left alone. */
  const start = async (
    jobs: string[],
    ended: Pick<CrashRecordParts, 'lastEnd' | 'limitBytes'> = killed,
    bootId = 'first',
  ) => {
    const clock = new VirtualClock();
    const work = new WorkHealth(clock);
    const record = new CrashRecord({ folder, clock, bootId, ...ended });
    const observers = { work, pauses: record.pauses };
    record.start(silentLogger, observers);
    const running: string[] = [];
    for (const name of jobs) {
      const step = () => new Promise<never>(() => running.push(name));
      startJob(
        { name, step, progress: () => undefined },
        { clock, log: silentLogger, observers, restRatio: 0, idleMs: 1_000 },
      );
    }
    await clock.advance(1_000);
    const problems = () => work.failing().map((one) => workProblem({ ...one, node: 'm1' }));
    return { clock, record, running, problems };
  };
  return { folder, start };
}

async function afterThreeDeaths() {
  const { start } = machine();
  for (const jobs of [['backup'], ['backup', 'scrub'], ['backup', 'scrub']]) {
    const { running, problems } = await start(jobs);
    expect([running, problems()]).toEqual([jobs, []]);
  }
  return { start, ...(await start(['backup', 'scrub'])) };
}

test('the job that ran at three deaths pauses for an hour, and status says why', async () => {
  const { clock, record, running, problems } = await afterThreeDeaths();
  const memory = new MemoryBudget({ clock, bytes: 2 ** 20, pauses: record.pauses });
  expect(running).toEqual(['scrub']);
  expect(problems().join()).toMatch(
    /restarted 3 times.*SIGKILL.*limit of 256 MiB.*paused for an hour: backup\..*down.*up/,
  );
  const step = (isEssential: boolean) =>
    memory.step({ job: 'backup', bytes: 1, isEssential }, async () => 'done');
  await expect(step(false)).rejects.toThrow(withCode('too-many-waiting'));
  expect(await step(true)).toBe('done');
  await clock.advance(3_605_000);
  expect([running, problems()]).toEqual([['scrub', 'backup'], []]);
});

test('an orderly restart resumes it', async () => {
  const { start, record } = await afterThreeDeaths();
  record.close();
  const { running, problems } = await start(['backup']);
  expect([running, problems()]).toEqual([['backup'], []]);
});

test.each([
  { limitBytes: killed.limitBytes, running: [] },
  { limitBytes: undefined, running: ['backup'] },
])('deaths with the supervisor count only under a limit ($limitBytes)', async (row) => {
  const { folder, start } = machine();
  const ended = { lastEnd: undefined, limitBytes: row.limitBytes };
  fs.writeFileSync(folder.path('run', 'crashes.json'), '{"work');
  for (let death = 0; death < 3; death++) await start(['backup'], ended);
  expect((await start(['backup'], ended)).running).toEqual(row.running);
});

test('deaths with the supervisor do not count while no job runs', async () => {
  const { start } = machine();
  for (let death = 0; death < 5; death++)
    expect((await start([], { ...killed, lastEnd: undefined })).problems()).toEqual([]);
});

test('power cuts do not count, whatever ran', async () => {
  const { start } = machine();
  for (let boot = 0; boot < 5; boot++) {
    const started = await start(['backup'], { ...killed, lastEnd: undefined }, `${boot}`);
    expect([started.running, started.problems()]).toEqual([['backup'], []]);
  }
});
