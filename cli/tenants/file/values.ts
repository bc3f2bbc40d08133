/**
 * The forms of single values. Where a command has an option for a value, that option's parser reads
 * the value.
 */
import { resolve } from 'node:path';
import { formatExactBytes } from '#common/amounts';
import { readOperatorFile } from '#common/documents/operator-file';
import { isFailure } from '#common/failure';
import { badInput } from '#common/input/bad-input';
import { parseInteger } from '#common/input/numbers';
import { parseSpanIn } from '#common/input/quantities';
import { newPassword, unlessUndecoded } from '#common/input/secrets';
import { parseIsoTime } from '#common/time/iso-time';
import { parseSchedule } from '#core/volume/schedules/schedule';
import { bytesLimit, countLimit, rateLimit } from '../../commands/buckets/limits.ts';
import { type Form, mapOf, once, scalar } from './forms.ts';

const string = { type: 'string' };
const amount = { type: ['string', 'integer'] };

export const text = (check: (text: string) => unknown = () => {}): Form<string> =>
  scalar(string, (typed) => {
    check(typed);
    return typed;
  });

export const matching = (pattern: RegExp, expected: string) => (typed: string) => {
  if (!pattern.test(typed)) throw badInput(`expected ${expected}`);
};

/** Helm and other YAML tools turn `on` and `off` into `true` and `false`. */
export function findFlag(typed: string): boolean | undefined {
  if (/^(true|yes|on)$/i.test(typed)) return true;
  return /^(false|no|off)$/i.test(typed) ? false : undefined;
}

export const flag = scalar({ enum: [true, false, 'on', 'off'] }, (typed) => {
  const value = findFlag(typed);
  if (value === undefined) throw badInput('expected true or false');
  return value;
});

/** `ofFlags` names the words that false and true stand for. */
export const oneOf = <const Word extends string>(
  words: readonly Word[],
  ofFlags: readonly NoInfer<Word>[] = [],
): Form<Word> =>
  scalar({ enum: [...words, ...ofFlags.map((_, at) => at === 1)] }, (typed) => {
    const word = words.find((one) => one === typed) ?? ofFlags[Number(findFlag(typed))];
    if (word === undefined) throw badInput(`expected one of ${words.join(', ')}`);
    return word;
  });

/** YAML tools disagree on what `010`, `0x10` and `1e3` mean. */
export function plainly(typed: string): string {
  if (!/^[+-]?(0[\dxob]|[\d.]+e[+-]?\d)/i.test(typed)) return typed;
  throw badInput('write the number in plain digits, without a leading zero or an exponent');
}

export const integer = (min: number, max: number): Form<number> =>
  scalar({ type: 'integer', minimum: min, maximum: max }, (typed) =>
    parseInteger(plainly(typed), { min, max }),
  );

/** A number of seconds or days, or a duration. */
export const span = (unit: 'seconds' | 'days', min: number, max: number): Form<number> =>
  scalar(amount, (typed) => parseSpanIn(unit, plainly(typed), { min, max }));

/** A size without a unit is read only from 1 MiB on. */
export const formatSize = (bytes: number): string =>
  formatExactBytes(bytes).replace(/\d$/, bytes === 0 ? '$&' : '$&B');

/** -1 stands for `none`. */
export const limit = (parse: (text: string) => number, format: (limit: number) => unknown) =>
  scalar(
    amount,
    (typed) => parse(plainly(typed)),
    (value) => (value < 0 ? 'none' : format(value)),
  );

export const sizeLimit = limit(bytesLimit, formatSize);
export const numberLimit = limit(countLimit, (count) => count);

const aboveZero = (parse: (text: string) => number) => (typed: string) => {
  const rate = parse(typed);
  if (rate === 0) throw badInput('a rate must be at least 1. For no limit, write none');
  return rate;
};

export const requestRate = limit(aboveZero(countLimit), (count) => count);
export const bandwidth = limit(aboveZero(rateLimit), formatSize);

/** In milliseconds. A duration would mean another time at each run. */
export const instant = scalar(
  string,
  (typed) => {
    const us = /^\d{4}-\d\d-\d\d/.test(typed) ? parseIsoTime(typed) : undefined;
    if (us === undefined || us < 0 || us > 9e15)
      throw badInput('expected a date such as 2030-12-31 or 2030-12-31T18:00:00Z');
    return Math.floor(us / 1000);
  },
  (ms) => new Date(ms).toISOString().replace('.000Z', 'Z'),
);

/** The snapshots that each period keeps. */
export type Counts = ReadonlyMap<string, number>;

export const countsOf = (typed: string): Counts =>
  new Map(parseSchedule(typed)?.map(({ period, count }) => [period, count]));

export const formatCounts = (counts: Counts): string =>
  [...counts].map(([period, count]) => `${period}=${count}`).join(',') || 'none';

const counts = mapOf((period) => parseSchedule(`${period}=1`), integer(0, 500));

export const schedule: Form<Counts> = {
  schema: { type: ['object', 'string'], additionalProperties: { type: 'integer' } },
  read: (node, reading) => {
    if (node.kind === 'empty') throw badInput('it has no value');
    return countsOf(node.kind === 'text' ? node.text : formatCounts(counts.read(node, reading)));
  },
  write: formatCounts,
};

/** A secret has no text form, so that no plan, export or error can show it by accident. */
export class Secret {
  readonly #text: string;

  constructor(typed: string) {
    this.#text = newPassword(typed);
    if (this.#text.length > 256) throw badInput('the secret has more than 256 characters');
  }

  reveal(): string {
    return this.#text;
  }
}

const unwritten = () => undefined;

// People put the secret itself into these fields, so a refusal does not quote the value.
export const secretInVariable = scalar(
  string,
  (name, { env }) => {
    const value = Object.hasOwn(env, name) ? env[name] : undefined;
    if (value) return new Secret(unlessUndecoded(value, 'secret'));
    const shown = /^[A-Z][A-Z\d]*(_[A-Z\d]+)+$/.test(name) ? name : 'of that name';
    throw badInput(`the environment variable ${shown} is not set, or empty`);
  },
  unwritten,
);

const secretFile = scalar(
  string,
  (name, { folder }) => {
    const path = resolve(folder, name);
    try {
      return new Secret(readOperatorFile(path));
    } catch (error) {
      if (!isFailure(error)) throw error;
      const cause = error.sentence.replace(path, 'the file');
      throw badInput(`${cause.replace(/\.$/, '')}. A relative path begins at ${folder}`);
    }
  },
  unwritten,
);

export const secretInFile = { ...secretFile, read: once(secretFile.read) };
