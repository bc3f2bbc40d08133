/** The end of the output of `pileus test`: failures, costly files, counts, and what did not run. */
import { sumOf } from '#common';
import type { Check } from './checks.ts';
import { kinds } from './kinds.ts';
import { needsOf } from './needs.ts';
import { type FileOutcome, failedOf, type Outcome } from './outcome.ts';
import { commandOf, type Request } from './selection.ts';
import { labelOf, type TestFile } from './test-files.ts';

export interface Results {
  readonly request: Request;
  readonly checks: readonly Check[];
  readonly outcomes: readonly Outcome[];
  readonly leftOut: readonly TestFile[];
  readonly seconds: number;
  /** Of the runner and its descendants. */
  readonly processorSeconds: number;
}

const costliestMax = 15;
export const filesOf = (count: number): string => `${count} test ${count === 1 ? 'file' : 'files'}`;

export function totalsOf({ checks, outcomes }: Results) {
  const files = outcomes.flatMap((outcome) => outcome.files);
  const failedChecks = checks.filter(({ passed }) => !passed).length;
  return {
    passed: checks.length - failedChecks + sumOf(files.map(({ passed }) => passed)),
    failed: failedChecks + sumOf(outcomes.map(failedOf)),
    skipped: sumOf(files.map(({ skipped }) => skipped.length)),
  };
}

export function renderReport(results: Results): string {
  const files = results.outcomes.flatMap((outcome) => outcome.files);
  const { passed, failed, skipped } = totalsOf(results);
  const seconds = Math.round(results.seconds);
  const processorSeconds = Math.round(results.processorSeconds);
  const sections = [
    costliest(files),
    // Repeated at the end, because CI logs are truncated at the start.
    ...failures(results),
    files
      .filter((file) => file.skipped.length > 0)
      .map(({ path, skipped: [first, ...more] }) => {
        const others = more.length === 0 ? '' : ` (and ${more.length} more)`;
        return `skipped: ${path} > ${first}${others}`;
      }),
    [
      ...table(results.checks, files),
      `Time: ${Math.floor(seconds / 60)} min ${seconds % 60} s, and ${processorSeconds} s of processor time`,
    ],
    leftOut(results),
    [`${passed} passed, ${failed} failed, ${skipped} skipped`],
  ];
  return sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).join('\n');
}

function costliest(files: readonly FileOutcome[]): string[] {
  if (files.length < 2 * costliestMax) return [];
  const lines = files
    .toSorted((a, b) => b.processorSeconds - a.processorSeconds)
    .slice(0, costliestMax)
    .map(({ path, seconds, processorSeconds }) => {
      const cells = [processorSeconds.toFixed(1), seconds.toFixed(0)];
      return `${cells.map((cell) => cell.padStart(7)).join('')}  ${path}`;
    });
  return ['  CPU s wall s  the files that took the most processor time', ...lines];
}

function failures({ checks, outcomes }: Results): string[][] {
  return [
    ...checks
      .filter(({ passed }) => !passed)
      .map(({ name, output }) => [`failed: ${name}`, output.slice(-10_000)]),
    ...outcomes
      .flatMap(({ problems }) => problems)
      .map(({ where, message }) => [`failed: ${where}`, message.slice(0, 5_000)]),
  ];
}

function table(checks: readonly Check[], files: readonly FileOutcome[]): string[] {
  const row = (name: string, cells: readonly (string | number)[]): string =>
    name.padEnd(15) + cells.map((cell) => String(cell).padStart(9)).join('');
  const kindRows = [...kinds, 'postgresql'].flatMap((label) => {
    const own = files.filter((file) => file.label === label);
    const total = (of: (file: FileOutcome) => number) => Math.round(sumOf(own.map(of)));
    const counts = [
      total(({ passed }) => passed),
      total(({ failed }) => failed),
      total(({ skipped }) => skipped.length),
      total(({ processorSeconds }) => processorSeconds),
    ];
    return own.length === 0 ? [] : [row(label, [own.length, ...counts])];
  });
  return [
    row('kind', ['files', 'passed', 'failed', 'skipped', 'CPU s']),
    ...checks.map(({ name, passed }) => row(name, ['-', Number(passed), Number(!passed)])),
    ...kindRows,
  ];
}

function leftOut({ request, leftOut: files }: Results): string[] {
  const second = files.filter(({ tier }) => tier === 'second');
  const lines: string[] = [];
  if (second.length > 0) {
    const needs = needsOf(second);
    const rest = commandOf({ ...request, rest: true });
    const reason =
      needs.length <= 8 && needs.length > 0
        ? `with these needs: ${needs.join(', ')}`
        : 'with real clients, guests, OVN, PostgreSQL, the browser and the exhaustive tests';
    lines.push(
      `  ${filesOf(second.length)} of the second tier, ${reason}`,
      `    as root: ${commandOf({ ...request, all: true })}   (only these: ${rest}; add --list to see them)`,
    );
  }
  const long = files.length - second.length;
  if (long > 0)
    lines.push(
      `  ${filesOf(long)} with storms, external suites, guides, packages and upgrades`,
      `    as root: ${commandOf({ ...request, all: false, rest: false, long: true })}`,
    );
  return lines.length === 0 ? [] : ['Left out:', ...lines];
}

export const renderList = (files: readonly TestFile[]): string =>
  files
    .map((file) => {
      const needs = file.needs.length === 0 ? '' : `  needs ${file.needs.join(' ')}`;
      return `${labelOf(file).padEnd(12)} ${file.path}${needs}`;
    })
    .join('\n');
