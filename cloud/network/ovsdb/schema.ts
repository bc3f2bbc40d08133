/** A database's published schema (RFC 7047 §3.2), used to validate rows before sending them. */
import type { Atom, Value } from './values.ts';

interface BaseType {
  readonly type: string;
  readonly values: ReadonlySet<Atom> | undefined;
  readonly min: number | undefined;
  readonly max: number | undefined;
  readonly isWeak: boolean;
}

interface Column {
  readonly key: BaseType;
  readonly value: BaseType | undefined;
  readonly min: number;
  readonly max: number;
}

interface Table {
  readonly isRoot: boolean;
  readonly columns: ReadonlyMap<string, Column>;
}

type Wire = Readonly<Record<string, unknown>>;

export class Schema {
  private readonly tables: ReadonlyMap<string, Table>;

  constructor(wire: unknown) {
    const tables = objectOf(objectOf(wire).tables);
    this.tables = new Map(Object.entries(tables).map(([name, table]) => [name, tableOf(table)]));
  }

  /** Rows of a non-root table exist only while other rows refer to them. */
  isRoot(table: string): boolean {
    return this.tables.get(table)?.isRoot === true;
  }

  isStrongReference(table: string, column: string): boolean {
    const base = this.tables.get(table)?.columns.get(column);
    return [base?.key, base?.value].some((one) => one?.type === 'uuid' && !one.isWeak);
  }

  problemOf(table: string, columns: Readonly<Record<string, Value>>): string | undefined {
    const known = this.tables.get(table);
    if (known === undefined) return `the installed OVN schema has no table ${table}`;
    for (const [name, value] of Object.entries(columns)) {
      const column = known.columns.get(name);
      if (column === undefined) return `the installed OVN schema has no column ${table}.${name}`;
      const problem = problemOfValue(column, value);
      if (problem !== undefined) return `${table}.${name}: ${problem}`;
    }
    return undefined;
  }
}

const objectOf = (wire: unknown): Wire =>
  typeof wire === 'object' && wire !== null ? (wire as Wire) : {};

function tableOf(wire: unknown): Table {
  const { isRoot, columns } = objectOf(wire);
  const read = Object.entries(objectOf(columns)).map(
    ([name, column]) => [name, columnOf(objectOf(column).type)] as const,
  );
  return { isRoot: isRoot === true, columns: new Map(read) };
}

function columnOf(wire: unknown): Column {
  if (typeof wire === 'string') return { key: baseOf(wire), value: undefined, min: 1, max: 1 };
  const { key, value, min = 1, max = 1 } = objectOf(wire);
  return {
    key: baseOf(key),
    value: value === undefined ? undefined : baseOf(value),
    min: Number(min),
    max: max === 'unlimited' ? Number.POSITIVE_INFINITY : Number(max),
  };
}

function baseOf(wire: unknown): BaseType {
  const input = typeof wire === 'string' ? { type: wire } : objectOf(wire);
  const number = (...names: string[]) =>
    names.map((name) => input[name]).find((one) => typeof one === 'number') as number | undefined;
  const choices = Array.isArray(input.enum) ? input.enum : undefined;
  const values = choices?.[0] === 'set' ? (choices[1] as Atom[]) : choices;
  return {
    type: String(input.type),
    values: values === undefined ? undefined : new Set(values as Atom[]),
    min: number('minInteger', 'minReal', 'minLength'),
    max: number('maxInteger', 'maxReal', 'maxLength'),
    isWeak: input.refType === 'weak',
  };
}

function problemOfValue(column: Column, value: Value): string | undefined {
  const count = sizeOf(value);
  if (count < column.min || count > column.max)
    return `holds ${column.min} to ${column.max} values, not ${count}`;
  if (typeof value !== 'object') return problemOfAtom(column.key, value);
  if ('refs' in value) return column.key.type === 'uuid' ? undefined : 'is not a reference column';
  if ('set' in value) return first(value.set, (one) => problemOfAtom(column.key, one));
  const { value: base } = column;
  if (base === undefined) return 'is not a map column';
  return first(
    Object.entries(value.map),
    ([key, one]) => problemOfAtom(column.key, key) ?? problemOfAtom(base, one),
  );
}

function sizeOf(value: Value): number {
  if (typeof value !== 'object') return 1;
  if ('set' in value) return value.set.length;
  return 'map' in value ? Object.keys(value.map).length : value.refs.length;
}

function first<T>(all: readonly T[], problem: (one: T) => string | undefined): string | undefined {
  for (const one of all) {
    const violation = problem(one);
    if (violation !== undefined) return violation;
  }
  return undefined;
}

function problemOfAtom(base: BaseType, atom: Atom): string | undefined {
  const shown = JSON.stringify(atom).slice(0, 100);
  if (!isOfType(base.type, atom)) return `${shown} is not of type ${base.type}`;
  if (base.values !== undefined && !base.values.has(atom))
    return `${shown} is not one of ${[...base.values].join(', ')}`;
  const measure = typeof atom === 'string' ? [...atom].length : Number(atom);
  if (base.min !== undefined && measure < base.min) return `${shown} is below ${base.min}`;
  if (base.max !== undefined && measure > base.max) return `${shown} is above ${base.max}`;
  return undefined;
}

function isOfType(type: string, atom: Atom): boolean {
  if (type === 'integer') return Number.isSafeInteger(atom);
  if (type === 'real') return typeof atom === 'number' && Number.isFinite(atom);
  // OVSDB rejects strings with a NUL or an unpaired surrogate.
  if (type === 'string')
    return typeof atom === 'string' && !atom.includes('\0') && atom.isWellFormed();
  return type === 'boolean' && typeof atom === 'boolean';
}
