/** Declares settings, and parses a document into frozen values with all errors reported. */
import { parseBytes, parseDuration } from './amounts.ts';
import { Failure } from './failure.ts';
import { badInput, isBadInput } from './input/bad-input.ts';
import { type Range, refuseGroupedDigits } from './input/numbers.ts';
import { parseRate, parseSize, parseSpan } from './input/quantities.ts';
import { lenient, oneOf, type Parser } from './setting-parsers.ts';

interface SettingBase {
  readonly about: string;
}
export interface IntegerSetting extends SettingBase {
  readonly type: 'integer';
  readonly default: number;
  readonly min: number;
  readonly max: number;
}
export interface NumberSetting extends Omit<IntegerSetting, 'type'> {
  readonly type: 'number';
}
export interface TextSetting extends SettingBase {
  readonly type: 'text';
  readonly default: string;
  /** Gives the value that consumers get. Without a parser, they get any text as it is. */
  readonly parse?: Parser<unknown>;
  /** Shown in errors and in the reference. */
  readonly example?: string;
}
export interface ChoiceSetting extends SettingBase {
  readonly type: 'choice';
  readonly default: string;
  readonly choices: readonly string[];
}
export interface SwitchSetting extends SettingBase {
  readonly type: 'switch';
  readonly default: boolean;
}
export type Setting = IntegerSetting | NumberSetting | TextSetting | ChoiceSetting | SwitchSetting;

/** Names end in their unit (`timeoutMs`, `sizeBytes`) or limit (`inFlightMax`). */
export type SettingsDeclaration = Readonly<Record<string, Setting>>;

type ValueOf<S extends Setting> = S extends { type: 'integer' | 'number' }
  ? number
  : S extends { type: 'switch' }
    ? boolean
    : S extends { type: 'choice'; choices: readonly (infer C)[] }
      ? C
      : S extends { parse: Parser<infer T> }
        ? T
        : string;

export type SettingsOf<D extends SettingsDeclaration> = { readonly [K in keyof D]: ValueOf<D[K]> };

export function declareSettings<const D extends SettingsDeclaration>(declaration: D): D {
  return declaration;
}

export function defaultsOf<D extends SettingsDeclaration>(declaration: D): SettingsOf<D> {
  return parseSettings({ section: declaration }, {}).section;
}

/** A value as a file holds it, and as `pileus settings show` prints it. */
export type Written = string | number | boolean;

type Declarations = Readonly<Record<string, SettingsDeclaration>>;

export interface ExaminedSettings<R extends Declarations> {
  readonly settings: { readonly [K in keyof R]: SettingsOf<R[K]> };
  readonly written: { readonly [K in keyof R]: Readonly<Record<keyof R[K], Written>> };
  /** Mistakes that do not prevent a start. */
  readonly doubts: readonly string[];
}

export const parseSettings = <R extends Declarations>(sections: R, document: unknown) =>
  examineSettings(sections, document).settings;

/** Parses `{section: {name: value}}`. Throws one `invalid` failure that names every problem. */
export function examineSettings<R extends Declarations>(
  sections: R,
  document: unknown,
): ExaminedSettings<R> {
  const problems: string[] = [];
  const doubts: string[] = [];
  const input = asRecord(nested(document), 'the settings document', problems);
  for (const name of Object.keys(input)) {
    if (!Object.hasOwn(sections, name))
      problems.push(`${name}: there is no such section${suggest(name, Object.keys(sections))}`);
  }
  const settings: Record<string, unknown> = {};
  const written: Record<string, Record<string, Written>> = {};
  for (const [section, declaration] of Object.entries(sections)) {
    const given = asRecord(input[section] ?? {}, section, problems);
    const read = parseSection(section, declaration, given, { problems, doubts });
    settings[section] = Object.freeze(Object.fromEntries(read.map((one) => [one.name, one.value])));
    written[section] = Object.fromEntries(read.map((one) => [one.name, one.written]));
  }
  if (problems.length > 0) {
    throw new Failure(
      'invalid',
      'bad-settings',
      `The settings are wrong:\n  ${problems.join('\n  ')}`,
    );
  }
  const examined: object = { settings: Object.freeze(settings), written, doubts };
  return examined as ExaminedSettings<R>;
}

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Moves dotted names such as `s3.region` into their sections. */
export function nested(document: unknown): unknown {
  if (!isMap(document)) return document;
  const result = new Map(Object.entries(document).filter(([name]) => !name.includes('.')));
  for (const [dotted, value] of Object.entries(document)) {
    const [, section, name = ''] = /^([^.]*)\.(.*)$/s.exec(dotted) ?? [];
    if (section === undefined) continue;
    const values = result.get(section) ?? {};
    if (!isMap(values)) continue;
    if (Object.hasOwn(values, name))
      throw new Failure('invalid', 'bad-settings', `${dotted} is set twice. Remove one of the two`);
    result.set(section, { ...values, [name]: value });
  }
  return Object.fromEntries(result);
}

/** The document in which each setting of `above` replaces that of `below`. */
export function overlaid(below: unknown, above: unknown): unknown {
  if (!isMap(below)) return above;
  if (!isMap(above)) return above ?? below;
  const entries = Object.entries(above).map(([name, value]) => [
    name,
    overlaid(below[name], value),
  ]);
  return { ...below, ...Object.fromEntries(entries) };
}

/** The name of the environment variable for a setting. */
export const variableOf = (section: string, name: string): string =>
  `PILEUS_${section}_${name}`.replace(/([a-z\d])([A-Z])/g, '$1_$2').toUpperCase();

/** Reads the text of a variable or an argument, which has no type of its own. */
export function parseTyped(name: string, setting: Setting, text: string, doubt: Doubt): Written {
  const isNumeric = ['integer', 'number'].includes(setting.type) && /^-?\d+(\.\d+)?$/.test(text);
  if (isNumeric) lenient(refuseGroupedDigits)(text, doubt);
  return parseValue(name, setting, isNumeric ? Number(text) : text, doubt).written;
}

function asRecord(value: unknown, name: string, problems: string[]): Record<string, unknown> {
  if (isMap(value)) return { ...value };
  if (value !== null && value !== undefined)
    problems.push(`${name}: expected a section with names and values`);
  return {};
}

function parseSection(
  section: string,
  declaration: SettingsDeclaration,
  input: Record<string, unknown>,
  { problems, doubts }: Readonly<Record<'problems' | 'doubts', string[]>>,
) {
  for (const name of Object.keys(input)) {
    if (!Object.hasOwn(declaration, name)) {
      problems.push(
        `${section}.${name}: there is no such setting${suggest(name, Object.keys(declaration))}`,
      );
    }
  }
  return Object.entries(declaration).flatMap(([name, setting]) => {
    const given = Object.hasOwn(input, name) ? input[name] : setting.default;
    const doubt = (cause: string) => void doubts.push(`${section}.${name}: ${cause}`);
    try {
      return { name, ...parseValue(name, setting, given, doubt) };
    } catch (error) {
      if (!isBadInput(error)) throw error;
      // A text may hold a password.
      const got = setting.type === 'text' ? '' : `, got ${JSON.stringify(given)}`;
      problems.push(`${section}.${name}: ${error.message}${got}`);
      return [];
    }
  });
}

type Doubt = (cause: string) => void;

/** What an integer counts, by the unit in its name. */
export function amountOf(name: string): 'bytes' | 'duration' | 'number' {
  if (name.includes('Bytes')) return 'bytes';
  return /Ms(Max|Min)?$/.test(name) ? 'duration' : 'number';
}

/** Release 0.7 started with whatever `parseBytes` or `parseDuration` reads, so that is a doubt. */
function amountIn(name: string, text: string, doubt: Doubt): number | undefined {
  const amount = amountOf(name);
  if (amount === 'number') return undefined;
  const ofBytes = name.endsWith('PerSecond') ? parseRate : parseSize;
  const parse = amount === 'bytes' ? ofBytes : parseSpan;
  const former = amount === 'bytes' ? parseBytes(text) : parseDuration(text);
  if (former !== undefined) return lenient(parse)(text, doubt) ?? former;
  // The caller's refusal has the range and the units.
  return /[,/]|bit|ps$/i.test(text) ? parse(text) : undefined;
}

const units = {
  bytes: ', or a size such as 512KiB, 64MiB or 1GiB',
  duration: ' (milliseconds), or a duration such as 500ms, 90s, 30m, 12h or 7d',
  number: '',
};

/** With the booleans of YAML 1.1, which many files still use. */
const switchWords = new Map([
  ['true', true],
  ['false', false],
  ['yes', true],
  ['on', true],
  ['no', false],
  ['off', false],
]);

function parseValue(name: string, setting: Setting, given: unknown, doubt: Doubt) {
  const written = writtenOf(name, setting, given, doubt);
  if (setting.type !== 'text' || setting.parse === undefined) return { written, value: written };
  try {
    return { written, value: setting.parse(String(written), doubt) };
  } catch (error) {
    if (!isBadInput(error) || setting.example === undefined) throw error;
    throw badInput(`${error.message} (example: ${setting.example})`);
  }
}

/** Takes common notations: `yes` for true, units, and a list or a number for a text. */
function writtenOf(name: string, setting: Setting, given: unknown, doubt: Doubt): Written {
  switch (setting.type) {
    case 'integer': {
      const value = typeof given === 'string' ? amountIn(name, given, doubt) : given;
      if (isInRange(setting, value) && Number.isSafeInteger(value)) return value;
      throw badInput(
        `expected a whole number from ${setting.min} to ${setting.max}${units[amountOf(name)]}`,
      );
    }
    case 'number':
      if (isInRange(setting, given)) return given;
      throw badInput(`expected a number from ${setting.min} to ${setting.max}`);
    case 'switch': {
      const value = typeof given === 'string' ? switchWords.get(given.toLowerCase()) : given;
      if (typeof value === 'boolean') return value;
      throw badInput('expected true or false');
    }
    case 'choice':
      return oneOf(setting.choices)(typeof given === 'string' ? given : '');
    case 'text': {
      const parts: unknown[] = Array.isArray(given) ? given : [given];
      if (parts.every((part) => ['string', 'number'].includes(typeof part))) return parts.join(',');
      throw badInput('expected text');
    }
  }
}

const isInRange = ({ min, max }: Range, value: unknown): value is number =>
  typeof value === 'number' && value >= min && value <= max;

/** Returns ` (did you mean …?)` if a known name is within a small edit distance. */
export function suggest(name: string, known: readonly string[]): string {
  // Names come from requests too, and the distance costs the product of the lengths.
  const isComparable = (other: string) =>
    name.length <= 64 && Math.abs(other.length - name.length) <= 2;
  const near = known
    .filter(isComparable)
    .find((other) => other.toLowerCase() === name.toLowerCase() || differences(other, name) <= 2);
  return near === undefined ? '' : ` (did you mean ${near}?)`;
}

/** The Levenshtein distance. */
function differences(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replace = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min((row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1, replace));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
