/** The building blocks of the file's declarations. A form reads, writes and describes a value. */
import { isDeepStrictEqual } from 'node:util';
import { InvalidArgumentError } from 'commander';
import { isFailure } from '#common/failure';
import { badInput } from '#common/input/bad-input';
import { Mistake } from './yaml-document.ts';
import type { YamlEntry, YamlNode } from './yaml-tree.ts';

export interface Reading {
  readonly env: NodeJS.ProcessEnv;
  /** Relative paths begin here. */
  readonly folder: string;
  readonly mistakes: Mistake[];
  /** The line of each field or name, by the object or map that holds it. */
  readonly lines: WeakMap<object, ReadonlyMap<string, YamlEntry>>;
}

export interface Form<T> {
  /** JSON Schema. */
  readonly schema: object;
  read(node: YamlNode, reading: Reading): T;
  /** Undefined leaves the value out of an export. */
  write(value: T): unknown;
}

export interface Field<T> extends Form<T> {
  /** The value of a new resource, which an export omits. */
  readonly initial?: T;
  /** By default, a value is met by an equal value. */
  isMet?(wanted: T, present: T | undefined): boolean;
  /** The consequence for which a change must be confirmed. */
  asks?(wanted: T, present: T | undefined, isNew: boolean): string | false;
  /** Why the change is impossible for a resource that exists. */
  refuses?(wanted: T, present: T | undefined): string | false;
}

export type Fields = Readonly<Record<string, Field<unknown>>>;
export type Values<F extends Fields> = {
  [Name in keyof F]?: ReturnType<F[Name]['read']> | undefined;
};

export const field = <T>(
  description: string,
  form: Form<T>,
  rules: Omit<Field<NoInfer<T>>, keyof Form<T>> = {},
): Field<T> => ({ ...form, ...rules, schema: { description, ...form.schema } });

export function scalar<T>(
  schema: object,
  parse: (text: string, reading: Reading) => T,
  write: (value: T) => unknown = (value) => value,
): Form<T> {
  const read = (node: YamlNode, reading: Reading) => {
    if (node.kind === 'text') return parse(node.text, reading);
    throw badInput(
      node.kind === 'empty' ? 'it has no value' : `expected one value, not a ${node.kind}`,
    );
  };
  return { schema, read, write };
}

/** For a costly reader: all aliases of an anchor are one node. */
export function once<T>(read: Form<T>['read']): Form<T>['read'] {
  const known = new WeakMap<YamlNode, { readonly value: T }>();
  return (node, reading) =>
    known.getOrInsertComputed(node, () => ({ value: read(node, reading) })).value;
}

/** Null stands for the word `none`. */
export const orNone = <T>(form: Form<T>): Form<T | null> => ({
  schema: { anyOf: [form.schema, { const: 'none' }] },
  read: (node, reading) =>
    node.kind === 'text' && node.text === 'none' ? null : form.read(node, reading),
  write: (value) => (value === null ? 'none' : form.write(value)),
});

export const listOf = <T>(form: Form<T>): Form<readonly T[]> => ({
  schema: { type: ['array', 'string'], items: form.schema },
  read: (node, reading) =>
    (node.kind === 'list' ? node.items : [node]).map((one) => form.read(one, reading)),
  write: (values) => values.map((one) => form.write(one)),
});

/** `checkName` throws for a name that the cloud would refuse. */
export const mapOf = <T>(
  checkName: (name: string) => unknown,
  form: Form<T>,
): Form<ReadonlyMap<string, T>> => ({
  schema: { type: ['object', 'null'], additionalProperties: form.schema },
  read: (node, reading) => {
    const values = new Map<string, T>();
    for (const [name, { line, value }] of entriesOf(node, values, reading))
      if (attempt(reading, line, () => checkName(name)))
        attempt(reading, line, () => values.set(name, form.read(value, reading)), name);
    return values;
  },
  write: (values) => {
    const sorted = [...values].sort(([one], [other]) => (one < other ? -1 : 1));
    const written = sorted.map(([name, value]) => [name, form.write(value)] as const);
    return values.size === 0 ? undefined : new Map(written);
  },
});

export const recordOf = <F extends Fields>(fields: F): Form<Values<F>> => ({
  schema: {
    type: ['object', 'null'],
    properties: Object.fromEntries(Object.entries(fields).map(([key, one]) => [key, one.schema])),
    additionalProperties: false,
  },
  read: (node, reading) => {
    const values: Values<F> = {};
    for (const [name, { line, value }] of entriesOf(node, values, reading)) {
      const form = Object.hasOwn(fields, name) ? fields[name] : undefined;
      if (form === undefined)
        reading.mistakes.push(new Mistake(line, unknown(name, value, fields)));
      else attempt(reading, line, () => Reflect.set(values, name, form.read(value, reading)), name);
    }
    return values;
  },
  write: (values) =>
    new Map(
      Object.entries(fields).flatMap(([name, form]) => {
        const value: unknown = values[name];
        if (value === undefined || isDeepStrictEqual(value, form.initial)) return [];
        const written = form.write(value);
        return written === undefined ? [] : [[name, written] as const];
      }),
    ),
});

/** A file with more mistakes is not a file of tenants, and is not read further. */
export const mistakesMax = 100;

function entriesOf(node: YamlNode, holder: object, { lines, mistakes }: Reading) {
  if (node.kind === 'empty') return [];
  if (node.kind !== 'map')
    throw badInput(`expected lines such as \`name: value\`, not a ${node.kind}`);
  lines.set(holder, node.entries);
  return node.entries.entries().filter(() => mistakes.length < mistakesMax);
}

/** A word without a value may be a secret in the wrong place, and is not quoted. */
function unknown(name: string, value: YamlNode, fields: Fields): string {
  const isWord = /^[A-Za-z][\w.-]{0,23}$/.test(name) && value.kind !== 'empty';
  const what = isWord ? `there is no field ${name} here` : 'this is no field';
  return `${what}. The fields are ${Object.keys(fields).join(', ')}`;
}

/** Notes a refusal as a mistake and returns false, so that one run names all mistakes. */
export function attempt(
  { mistakes }: Pick<Reading, 'mistakes'>,
  line: number,
  work: () => unknown,
  subject?: string,
): boolean {
  try {
    work();
    return true;
  } catch (error) {
    const isRefusal = isFailure(error)
      ? error.kind !== 'bug'
      : error instanceof InvalidArgumentError;
    if (!isRefusal || !(error instanceof Error)) throw error;
    const cause = error.message.replace(/\.$/, '');
    mistakes.push(new Mistake(line, subject === undefined ? cause : `${subject}: ${cause}`));
    return false;
  }
}
