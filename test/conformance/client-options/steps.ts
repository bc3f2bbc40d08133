/** `openstack` commands with expected results, as data, so that coverage needs no cloud. */

import type { RunResult } from '../../support/cloud.ts';

export type Json =
  null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };

/** The expected output: none, matching text, an object with these fields, or a column's values. */
export type ExpectedOutput =
  RegExp | { readonly has: Json } | { readonly lists: readonly string[]; readonly column: string };

export interface Step {
  readonly command: string;
  readonly says: ExpectedOutput;
  /** Saves the result's ID, or the pattern's first group, as `$name` for later steps. */
  readonly as?: string;
  /** Repeats the command until the output matches. */
  readonly waits?: true;
  /** Uses compute microversion 2.12, which has features that later ones dropped. */
  readonly older?: true;
}

/** Commands that must succeed without output. */
export const done = (...commands: readonly string[]): Step[] =>
  commands.map((command) => ({ command, says: /^$/ }));

export const prints = (command: string, text: RegExp, as?: string): Step =>
  as === undefined ? { command, says: text } : { command, says: text, as };

export const has = (command: string, fields: Json, as?: string): Step => {
  const step = { command, says: { has: fields } };
  return as === undefined ? step : { ...step, as };
};

export const lists = (command: string, ...names: readonly string[]): Step => ({
  command,
  says: { lists: names, column: 'Name' },
});

/** Like `lists`, for rows without a name column. */
export const listsBy = (column: string, command: string, ...values: readonly string[]): Step => ({
  command,
  says: { lists: values, column },
});

export const reaches = (command: string, fields: Json): Step => ({
  command,
  says: { has: fields },
  waits: true,
});

export const gone = (command: string): Step => ({
  command,
  says: /No \w|not found|could not be found|NotFound/i,
  waits: true,
});

export const older = (steps: readonly Step[]): Step[] =>
  steps.map((step) => ({ ...step, older: true }));

export const commandLineOfStep = ({ command, says }: Step): string =>
  says instanceof RegExp ? command : `${command} -f json`;

/** Describes how the output differs from the expectation. Empty if it matches. */
export function mismatch({ says }: Step, { code, stdout, stderr }: RunResult): string {
  const printed = `${stdout}${stderr}`.trim();
  if (/unrecognized|Traceback|HTTP 500|usage:/.test(printed)) return printed;
  // `--wait` prints progress only if the operation outlasts its first poll.
  const result = printed.replace(/^.*Progress: \d+.*?(?=Complete)/s, '');
  if (says instanceof RegExp) return says.test(result) ? '' : `${code}: ${printed}`;
  if (code !== 0 || stderr !== '') return `${code}: ${printed}`;
  const answer = answerIn(stdout);
  if ('has' in says) return differs(answer, says.has, '');
  const values = (answer as readonly { [name: string]: string }[]).map((row) => row[says.column]);
  return differs([...values].map(String).sort(), [...says.lists].sort(), says.column);
}

function differs(seen: Json | undefined, expected: Json, at: string): string {
  if (Array.isArray(expected)) {
    if (!Array.isArray(seen) || seen.length !== expected.length)
      return `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(expected)}`;
    return first(expected.map((value, index) => differs(seen[index], value, `${at}[${index}]`)));
  }
  if (expected !== null && typeof expected === 'object') {
    if (seen === null || typeof seen !== 'object' || Array.isArray(seen))
      return `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(expected)}`;
    const fields = seen as { readonly [name: string]: Json };
    return first(
      Object.entries(expected).map(([name, value]) =>
        differs(fields[name], value, `${at}.${name}`),
      ),
    );
  }
  return seen === expected
    ? ''
    : `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(expected)}`;
}

/** Some commands print a message before the JSON. */
const answerIn = (stdout: string): Json => JSON.parse(stdout.slice(stdout.search(/[[{]/)));

const first = (values: readonly string[]): string => values.find((text) => text !== '') ?? '';

export function withSavedValues(step: Step, named: ReadonlyMap<string, string>): Step {
  const fill = (text: string) =>
    text.replace(/\\?\$(\w+)/g, (all, name: string) => named.get(name) ?? all);
  const { command, says } = step;
  return {
    ...step,
    command: fill(command),
    says:
      says instanceof RegExp
        ? new RegExp(fill(says.source), says.flags)
        : (JSON.parse(fill(JSON.stringify(says))) as ExpectedOutput),
  };
}

/** The value to save for later steps: the result's ID, or the pattern's first group. */
export function valueToSave({ says }: Step, { code, stdout }: RunResult): string {
  if (says instanceof RegExp) return says.exec(stdout.trim())?.[1] ?? '';
  if (code !== 0) return '';
  const answer = answerIn(stdout);
  const row = (Array.isArray(answer) ? answer[0] : answer) as { readonly [name: string]: Json };
  return String(row?.id ?? row?.ID ?? row?.Id ?? row?.uuid ?? '');
}
