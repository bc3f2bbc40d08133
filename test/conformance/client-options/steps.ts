/** A command of the `openstack` client with what comes of it: data, so that what was tried can be told without a cloud. */

export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [name: string]: Json };

/** What the client prints: nothing at all; text like this; an answer that has these fields; or a list with just these in its column. */
export type Says =
  | RegExp
  | { readonly has: Json }
  | { readonly lists: readonly string[]; readonly column: string };

export interface Step {
  readonly command: string;
  readonly says: Says;
  /** What later steps call the answer's id, or what the text's first group found: `$name`. */
  readonly as?: string;
  /** Asked again until it is so. */
  readonly waits?: true;
  /** Asked by version 2.12 of the compute API, which has what later ones dropped. */
  readonly older?: true;
}

/** The client is content, and says nothing. */
export const done = (...commands: readonly string[]): Step[] =>
  commands.map((command) => ({ command, says: /^$/ }));

export const says = (command: string, text: RegExp, as?: string): Step =>
  as === undefined ? { command, says: text } : { command, says: text, as };

export const has = (command: string, fields: Json, as?: string): Step => {
  const step = { command, says: { has: fields } };
  return as === undefined ? step : { ...step, as };
};

export const lists = (command: string, ...names: readonly string[]): Step => ({
  command,
  says: { lists: names, column: 'Name' },
});

/** The same for lists whose rows have no names. */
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

export interface Printed {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The words that go to the client. */
export const asked = ({ command, says }: Step): string =>
  says instanceof RegExp ? command : `${command} -f json`;

/** Why the answer is not what the step says; nothing when it is. */
export function mismatch({ says }: Step, { code, stdout, stderr }: Printed): string {
  const printed = `${stdout}${stderr}`.trim();
  if (/unrecognized|Traceback|HTTP 500|usage:/.test(printed)) return printed;
  if (says instanceof RegExp) return says.test(printed) ? '' : `${code}: ${printed}`;
  if (code !== 0 || stderr !== '') return `${code}: ${printed}`;
  const answer = answerIn(stdout);
  if ('has' in says) return differs(answer, says.has, '');
  const found = (answer as readonly { [name: string]: string }[]).map((row) => row[says.column]);
  return differs([...found].map(String).sort(), [...says.lists].sort(), says.column);
}

function differs(seen: Json | undefined, wanted: Json, at: string): string {
  if (Array.isArray(wanted)) {
    if (!Array.isArray(seen) || seen.length !== wanted.length)
      return `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(wanted)}`;
    return first(wanted.map((value, index) => differs(seen[index], value, `${at}[${index}]`)));
  }
  if (wanted !== null && typeof wanted === 'object') {
    if (seen === null || typeof seen !== 'object' || Array.isArray(seen))
      return `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(wanted)}`;
    const fields = seen as { readonly [name: string]: Json };
    return first(
      Object.entries(wanted).map(([name, value]) => differs(fields[name], value, `${at}.${name}`)),
    );
  }
  return seen === wanted ? '' : `${at}: ${JSON.stringify(seen)} is not ${JSON.stringify(wanted)}`;
}

/** Some commands say first that they are done. */
const answerIn = (stdout: string): Json => JSON.parse(stdout.slice(stdout.search(/[[{]/)));

const first = (found: readonly string[]): string => found.find((text) => text !== '') ?? '';

/** The step with what earlier answers said in place of their names. */
export function filled(step: Step, named: ReadonlyMap<string, string>): Step {
  const fill = (text: string) =>
    text.replace(/\\?\$(\w+)/g, (all, name: string) => named.get(name) ?? all);
  const { command, says } = step;
  return {
    ...step,
    command: fill(command),
    says:
      says instanceof RegExp
        ? new RegExp(fill(says.source), says.flags)
        : (JSON.parse(fill(JSON.stringify(says))) as Says),
  };
}

/** What later steps know by the name of this one: the id that was answered, or the first group of the text. */
export function foundIn({ says }: Step, { code, stdout }: Printed): string {
  if (says instanceof RegExp) return says.exec(stdout.trim())?.[1] ?? '';
  if (code !== 0) return '';
  const answer = answerIn(stdout);
  const row = (Array.isArray(answer) ? answer[0] : answer) as { readonly [name: string]: Json };
  return String(row?.id ?? row?.ID ?? row?.Id ?? row?.uuid ?? '');
}
