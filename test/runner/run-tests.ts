/** `pileus test`: selects test files, installs their needs, runs each tier and reports. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Failure } from '#common/failure';
import { print } from '../../cli/commands/options.ts';
import type { TestOptions } from '../../cli/commands/test.ts';
import { selectChanged } from './changed/select-changed.ts';
import { runChecks } from './checks.ts';
import { type Kind, kinds, startsClouds } from './kinds.ts';
import { createCanRun, installNeeds, requireRoot } from './needs.ts';
import { processorSeconds } from './processor-time.ts';
import { releaseMinutesMax } from './release-suites.ts';
import { renderList, renderReport, totalsOf } from './report.ts';
import { hasPassed, runLong } from './run-long.ts';
import { runVitest } from './run-vitest.ts';
import { commandOf, matches, type Request, select } from './selection.ts';
import { renderTriggers } from './shards.ts';
import { listTestFiles, root, type TestFile } from './test-files.ts';

/** Returns whether they passed. */
export async function runTests(filters: readonly string[], options: TestOptions): Promise<boolean> {
  if (options.mutate === true) {
    // Its parser takes a while to load.
    const { runMutation } = await import('./mutation/run-mutation.ts');
    return runMutation({ ...options, filters });
  }
  const { all, rest, release, long, shard, changed, base, name, seed } = options;
  const minutes = options.minutes ?? (release ? releaseMinutesMax : Number.POSITIVE_INFINITY);
  const startedMs = performance.now();
  const request: Request = {
    filters,
    kind: parseKind(options.kind),
    all,
    rest,
    release,
    long,
    shard,
    changed,
    base,
  };
  const files = listTestFiles();
  if (options.triggers === true) {
    print(renderTriggers(files));
    return true;
  }
  const matching = select(files, request, createCanRun(options.skipPackages === true));
  const longFiles = files.filter(
    ({ tier, path }) =>
      tier === 'on-request' &&
      request.kind === undefined &&
      release !== true &&
      long !== true &&
      (filters.length === 0 || filters.some((filter) => matches(path, filter))),
  );
  const candidates = { ...matching, leftOut: [...matching.leftOut, ...longFiles] };
  const narrowed = changed === true ? selectChanged(candidates, base) : undefined;
  if (narrowed !== undefined) print(narrowed.explanation);
  const { selected: wanted, leftOut } = narrowed ?? candidates;
  const selected = wanted.filter((file) => options.resume !== true || !hasPassed(file));
  if (options.list === true) {
    if (selected.length > 0) print(renderList(selected));
    return true;
  }
  requireRoot(selected, commandOf(request));
  if (options.skipPackages !== true) await installNeeds(selected);

  const isWhole = filters.length === 0 && request.kind === undefined && name === undefined;
  const checking = isWhole && rest !== true && long !== true ? runChecks() : [];
  if (selected.some(({ kind }) => startsClouds(kind))) bundleSources();
  const run = { seed, thorough: options.thorough === true, endMs: startedMs + minutes * 60_000 };
  const outcomes = [];
  for (const [tier, ofTier] of byTier(selected)) {
    const title = tier === 'on-request' ? 'long tests' : `${tier} tier`;
    print(`── ${title}: ${ofTier.length} files`);
    const each = { ...run, tier, name, jobs: options.jobs, record: options.record === true };
    outcomes.push(
      ...(long === true ? await runLong(ofTier, each) : [await runVitest(ofTier, each)]),
    );
  }

  const checks = await checking;
  const seconds = (performance.now() - startedMs) / 1000;
  const times = { seconds, processorSeconds: processorSeconds() };
  const results = { request, checks, outcomes, leftOut, ...times };
  print(renderReport(results));
  const { passed, failed } = totalsOf(results);
  return failed === 0 && (passed > 0 || selected.length === 0);
}

function parseKind(text: string | undefined): Kind | undefined {
  const kind = kinds.find((known) => known === text);
  if (kind !== undefined || text === undefined) return kind;
  const message = `There is no kind of test called ${text}: ${kinds.join(', ')}`;
  throw new Failure('invalid', 'no-such-kind', message);
}

const byTier = (files: readonly TestFile[]) =>
  (['first', 'second', 'on-request'] as const)
    .map((tier) => [tier, files.filter((file) => file.tier === tier)] as const)
    .filter(([, ofTier]) => ofTier.length > 0);

/** Test clouds start from the bundled sources, as a user's do from the second start on. */
function bundleSources(): void {
  const env = { ...process.env, PILEUS_BUNDLE: 'now' };
  spawnSync(join(root, 'pileus'), ['--version'], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  // The launcher then need not look for changed sources at each start.
  process.env.PILEUS_BUNDLE = 'done';
}
