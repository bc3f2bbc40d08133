/** `pileus test --mutate`: finds the guards that no test needs (docs/testing.md). */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { parse } from 'yaml';
import { isClientVariable } from '../../../cli/client-variables.ts';
import { print } from '../../../cli/commands/options.ts';
import { processorSeconds } from '../processor-time.ts';
import { root } from '../test-files.ts';
import { type Effort, FileTrials, type Verdict } from './file-trials.ts';
import { KnownVerdicts } from './known-verdicts.ts';
import { type Mutant, mutate } from './mutants.ts';
import { equivalentList, findStale, isEquivalent, renderMutation } from './mutation-report.ts';
import { selectTargets, type Target, type TargetRequest } from './targets.ts';
import { TrialProcess } from './trial-process.ts';

export interface MutationRequest extends TargetRequest {
  readonly list?: boolean | undefined;
  readonly thorough?: boolean | undefined;
}

type Candidate = Mutant & Pick<Target, 'subject' | 'tests'>;

const Equivalents = Type.Record(
  Type.String(),
  Type.Record(Type.String(), Type.String({ minLength: 1 })),
);
const usualEffort: Effort = { mutantMsMax: 300, testMsMax: 1500 };
const fullEffort: Effort = { mutantMsMax: Infinity, testMsMax: Infinity };
const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');

/** Returns whether every mutant is killed, stalls a test, or is listed as equivalent. */
export async function runMutation(request: MutationRequest): Promise<boolean> {
  // Tests must not reach a cloud whose `openrc` this shell has sourced.
  for (const name of Object.keys(process.env).filter(isClientVariable)) delete process.env[name];
  const targets = selectTargets(request);
  const { all, candidates, scripts } = mutateAll(targets);
  if (request.list === true) {
    for (const { path, firstLine, name } of candidates) print(`${path}:${firstLine}  ${name}`);
    return true;
  }
  const equivalents = Value.Parse(Equivalents, parse(read(equivalentList)));
  const known = new KnownVerdicts(root);
  const isThorough = request.thorough === true;
  if (isThorough) known.forget(targets.map(({ path }) => path));
  const tried = candidates.filter((mutant) => isThorough || !isEquivalent(mutant, equivalents));
  const trials = new TrialProcess(scripts);
  try {
    for (const test of orderTests(targets)) {
      const isOpen = (mutant: Candidate) =>
        mutant.tests.includes(test) &&
        known.find(mutant, test) === undefined &&
        !['killed', 'stalled'].includes(verdictOf(mutant, known));
      const open = tried.filter(isOpen);
      if (open.length === 0) continue;
      const file = new FileTrials(trials, join(root, test), isThorough ? fullEffort : usualEffort);
      await file.trace();
      for (const mutant of open) known.set(mutant, test, await file.judge(mutant.id));
      known.save();
      const killed = open.filter((mutant) => known.find(mutant, test) === 'killed');
      print(`── ${test} kills ${killed.length} of ${open.length}`);
    }
  } finally {
    await trials.close();
  }

  const judged = candidates.map((mutant) => ({ ...mutant, verdict: verdictOf(mutant, known) }));
  const stale = findStale(equivalents, { all, exists: (path) => fs.existsSync(join(root, path)) });
  const { problems, stalled, table } = renderMutation(judged, { equivalents, stale });
  print(
    [
      ...stalled,
      ...problems,
      '',
      table,
      `${Math.round(processorSeconds())} s of processor time`,
    ].join('\n'),
  );
  return problems.length === 0;
}

function mutateAll(targets: readonly Target[]) {
  const all: Mutant[] = [];
  const candidates: Candidate[] = [];
  const scripts = new Map<string, string>();
  for (const { path, subject, tests, lines } of targets) {
    const { mutants, code } = mutate(path, read(path), all.length);
    const isChosen = ({ firstLine, lastLine }: Mutant) =>
      lines?.some((line) => line >= firstLine && line <= lastLine) ?? true;
    const chosen = mutants.filter(isChosen).sort((a, b) => a.firstLine - b.firstLine);
    all.push(...mutants);
    candidates.push(...chosen.map((mutant) => ({ ...mutant, subject, tests })));
    scripts.set(join(root, path), code);
  }
  return { all, candidates, scripts };
}

/** A source's first test file is the likeliest killer, and the cheapest. */
function orderTests(targets: readonly Target[]): Set<string> {
  const first = targets.flatMap(({ tests }) => tests.slice(0, 1));
  return new Set([...first, ...targets.flatMap(({ tests }) => tests)]);
}

function verdictOf(mutant: Candidate, known: KnownVerdicts): Verdict {
  const verdicts = mutant.tests.map((test) => known.find(mutant, test));
  const strongestFirst = ['killed', 'stalled', 'survived'] as const;
  return strongestFirst.find((verdict) => verdicts.includes(verdict)) ?? 'unreached';
}
