/** Parameter declarations of YAQL functions. `call.ts` checks every call against them. */
import { spend, spendCharacters } from './budget.ts';
import { Dict, type Item, Iteration, itemsOf, Opaque, truth } from './values.ts';

/** Variables and the functions of `def`. `$` is the variable `1`. */
export class Context extends Opaque {
  readonly typeName = 'context';
  readonly variables: ReadonlyMap<string, Item>;
  readonly functions: ReadonlyMap<string, Overload>;
  readonly parent: Context | undefined;

  constructor(
    parent: Context | undefined,
    variables: Iterable<readonly [string, Item]>,
    functions: readonly Overload[] = [],
  ) {
    super();
    this.parent = parent;
    this.variables = new Map(variables);
    this.functions = new Map(functions.map((one) => [one.name, one]));
  }

  variable(name: string): Item {
    const own = this.variables.get(name);
    return own === undefined ? (this.parent?.variable(name) ?? null) : own;
  }

  defined(name: string): Overload | undefined {
    return this.functions.get(name) ?? this.parent?.defined(name);
  }
}

export const numbered = (items: readonly Item[]) =>
  items.map((item, index) => [String(index + 1), item] as const);

/** A lazily evaluated argument. */
export interface Argument {
  value(): Item;
  /** Evaluates the argument with these variables, by default in its own context. */
  with(variables: Iterable<readonly [string, Item]>, within?: Context): Item;
  /** Set for `left => right`. */
  readonly pair?: readonly [Argument, Argument];
  /** Set for a bare word, which can be a parameter's name. */
  readonly word?: string;
}

export interface Parameter<T> {
  readonly type: string;
  /** Undefined if the argument has the wrong type. */
  take(argument: Argument): T | undefined;
  /** The default for an omitted argument. */
  readonly preset?: { readonly value: T };
  /** Collects all remaining positional arguments, or all unmatched keyword arguments. */
  readonly collects?: 'positional' | 'keywords';
}

export const typed = <T>(type: string, test: (item: Item) => T | undefined): Parameter<T> => ({
  type,
  take: (argument) => test(argument.value()),
});

export const any = typed('any', (item) => item);
export const flag = typed('any', truth);
export const whole = typed('integer', (item) => (typeof item === 'bigint' ? item : undefined));
export const int = typed('integer', (item) =>
  typeof item === 'bigint' ? Number(item) : undefined,
);
export const count = typed('integer >= 0', (item) =>
  typeof item === 'bigint' && item >= 0n ? Number(item) : undefined,
);
export const numeric = typed('number', (item) =>
  typeof item === 'bigint' || typeof item === 'number' ? item : undefined,
);
export const dict = typed('dict', (item) => (item instanceof Dict ? item : undefined));

export const string = typed('string', (item) => {
  if (typeof item !== 'string') return undefined;
  spendCharacters(item.length);
  return item;
});

export const collection = typed('collection', (item) => {
  const items = itemsOf(item);
  spend((items?.length ?? 0) / 4);
  return items;
});

export type Lambda = (...items: Item[]) => Item;

/** Its arguments are `$1` (or `$`), `$2` and so on. */
export const lambda: Parameter<Lambda> = {
  type: 'expression',
  take:
    (argument) =>
    (...items) =>
      argument.with(numbered(items)),
};

export const unevaluated: Parameter<Argument> = { type: 'expression', take: (one) => one };

export const pair: Parameter<readonly [Argument, Argument]> = {
  type: 'key => value',
  take: (argument) => argument.pair,
};

export function optional<T>(parameter: Parameter<T>): Parameter<T | undefined>;
export function optional<T>(parameter: Parameter<T>, value: NoInfer<T>): Parameter<T>;
export function optional<T>(parameter: Parameter<T>, value?: T): Parameter<T | undefined> {
  return { ...parameter, preset: { value } };
}

export const nullable = <T>(parameter: Parameter<T>): Parameter<T | null> => ({
  type: `${parameter.type} or null`,
  take: (argument) => (argument.value() === null ? null : parameter.take(argument)),
});

// `take` is applied to each argument, and `call.ts` collects the results.
export const rest = <T>(parameter: Parameter<T>) =>
  ({ ...parameter, collects: 'positional' }) as Parameter<readonly T[]>;
export const keywords = { ...any, collects: 'keywords' } as unknown as Parameter<
  ReadonlyMap<string, Item>
>;

type Parameters = Readonly<Record<string, Parameter<unknown>>>;
type Taken<P> = { readonly [Name in keyof P]: P[Name] extends Parameter<infer T> ? T : never };

export interface Overload {
  readonly name: string;
  /** Called as `f(x)`, as `x.f()`, or either way. */
  readonly form: 'function' | 'method' | 'both';
  readonly parameters: Parameters;
  run(taken: Readonly<Record<string, unknown>>, context: Context): Item;
}

const declarer =
  (form: Overload['form']) =>
  <P extends Parameters>(
    name: string,
    parameters: P,
    run: (taken: Taken<P>, context: Context) => Item,
  ): Overload => ({ name, form, parameters, run: run as Overload['run'] });

export const func = declarer('function');
export const method = declarer('method');
export const extension = declarer('both');

export const query = <P extends Parameters>(
  name: string,
  parameters: P,
  run: (taken: Taken<P>) => readonly Item[],
): Overload => method(name, parameters, (taken) => new Iteration(run(taken)));
