/** `pileus test --release`: runs the files that lack a passing entry in the record, in parts. */
import { inParallel } from '#common';
import { Failure, isFailure } from '#common/failure';
import { print } from '../commands/options.ts';
import { installNeeds } from './needs.ts';
import { type Outcome, withRunFailure } from './outcome.ts';
import { addToRecord, type Entry, keyOf, readRecord, recordPath, renderSize } from './record.ts';
import { withoutPass } from './record-expiry.ts';
import { filesOf } from './report.ts';
import { changedSince, findBase } from './repository.ts';
import { type RunOptions, runVitest } from './run-vitest.ts';
import type { TestFile } from './test-files.ts';

export interface ReleaseOptions extends Omit<RunOptions, 'tier' | 'name'> {
  readonly all: readonly TestFile[];
  readonly skipPackages: boolean;
  /** How many release and install tests run at once. */
  readonly jobs: number;
}

/** An entry names a commit, so the files must be those of one. */
export function cleanCommit(): string {
  const head = findBase('HEAD');
  const [changed] = changedSince(head).filter((path) => path !== recordPath);
  if (changed === undefined) return head.commit.slice(0, 9);
  const message = `${changed} has changes that are not committed, so its results could not be recorded. Commit them`;
  throw new Failure('conflict', 'not-committed', message);
}

/** Each tier is a part, and so is each of the other files. No part starts after `endMs`. */
export async function runRelease(
  selected: readonly TestFile[],
  options: ReleaseOptions,
): Promise<Outcome[]> {
  const commit = cleanCommit();
  const size = renderSize(options.thorough, process.env);
  const ofTier = (wanted: string) => selected.filter(({ tier }) => tier === wanted);
  const outcomes: Outcome[] = [];
  const run = async (part: readonly TestFile[]) => {
    const [first] = part;
    if (first === undefined || performance.now() > options.endMs) return;
    const { tier, path } = first;
    print(`── ${part.length === 1 ? path : `${tier} tier: ${part.length} files`}`);
    const printsAtEnd = tier === 'on-request' && options.jobs > 1;
    const outcome = await runPart(part, { ...options, tier, name: undefined, printsAtEnd });
    addToRecord(entriesOf(part, outcome, { commit, size }), options.all);
    outcomes.push(outcome);
  };
  await run(ofTier('first'));
  await run(ofTier('second'));
  await inParallel(ofTier('on-request'), options.jobs, (file) => run([file]));
  return outcomes;
}

async function runPart(part: readonly TestFile[], options: ReleaseOptions & RunOptions) {
  try {
    if (!options.skipPackages) await installNeeds(part);
  } catch (error) {
    if (!isFailure(error)) throw error;
    return withRunFailure({ files: [], failedOutside: 0, problems: [] }, error.message);
  }
  // A file that is ended early would leave its machines running.
  return await runVitest(part, { ...options, endMs: Number.POSITIVE_INFINITY });
}

/** A failure outside the tests may be that of any file of the part. */
export function entriesOf(
  part: readonly TestFile[],
  outcome: Outcome,
  run: Pick<Entry, 'commit' | 'size'>,
): Map<string, Entry> {
  const ran = new Map(
    outcome.files.map((one) => [keyOf({ ...one, onPostgresql: one.label === 'postgresql' }), one]),
  );
  const entryOf = (key: string): Entry => {
    const { passed = 0, failed = 0, seconds = 0 } = ran.get(key) ?? {};
    const isPassed = passed > 0 && failed + outcome.failedOutside === 0;
    return { result: isPassed ? 'passed' : 'failed', ...run, seconds, attempts: 1 };
  };
  return new Map(part.map(keyOf).map((key) => [key, entryOf(key)]));
}

export function renderRecordSummary(all: readonly TestFile[]): string {
  const record = readRecord();
  const open = withoutPass(all, record);
  const count = (result: Entry['result'] | undefined) =>
    open.filter((file) => record.get(keyOf(file))?.result === result).length;
  const counts = `${all.length - open.length} passed, ${count('failed')} failed, ${count('passed')} expired, ${count(undefined)} not run`;
  const next = open.length === 0 ? 'Commit it.' : 'Repeat the command to continue.';
  return `${recordPath} has, of ${filesOf(all.length)}: ${counts}. ${next}`;
}
