/** YAQL functions for branching, variables and type tests. */
import { problem } from '../../problem.ts';
import { Regex } from '../regex.ts';
import {
  any,
  Context,
  collection,
  func,
  int,
  keywords,
  lambda,
  method,
  numbered,
  type Overload,
  optional,
  pair,
  rest,
  string,
  unevaluated,
} from '../signature.ts';
import {
  Dict,
  type Item,
  ItemSet,
  Iteration,
  isArray,
  isNumeric,
  itemsOf,
  truth,
} from '../values.ts';

const tests: Readonly<Record<string, (item: Item) => boolean>> = {
  isString: (item) => typeof item === 'string',
  isBoolean: (item) => typeof item === 'boolean',
  isInteger: (item) => typeof item === 'bigint',
  isNumber: isNumeric,
  isList: isArray,
  isDict: (item) => item instanceof Dict,
  isSet: (item) => item instanceof ItemSet,
  isIterable: (item) => itemsOf(item) !== undefined,
  isRegex: (item) => item instanceof Regex,
  bool: truth,
};

const args = rest(lambda);

export const control: readonly Overload[] = [
  ...Object.entries(tests).map(([name, test]) => func(name, { value: any }, (a) => test(a.value))),
  func('switch', { cases: rest(pair) }, ({ cases }) => {
    return cases.find(([condition]) => truth(condition.value()))?.[1].value() ?? null;
  }),
  func('selectCase', { args }, (a) => {
    const at = a.args.findIndex((one) => truth(one()));
    return BigInt(at < 0 ? a.args.length : at);
  }),
  func('selectAllCases', { args }, (a) => {
    return new Iteration(a.args.flatMap((one, at) => (truth(one()) ? [BigInt(at)] : [])));
  }),
  func('examine', { args }, (a) => new Iteration(a.args.map((one) => truth(one())))),
  method('switchCase', { case: int, args }, (a) => (a.args[a.case] ?? a.args.at(-1))?.() ?? null),
  func('coalesce', { args: rest(unevaluated) }, (a) => {
    return a.args.find((one) => one.value() !== null)?.value() ?? null;
  }),
  func('let', { args: rest(any), keywords }, (a, context) => {
    return new Context(context, [...numbered(a.args), ...a.keywords]);
  }),
  func('with', { args: rest(any) }, (a, context) => new Context(context, numbered(a.args))),
  method(
    'unpack',
    { sequence: collection, names: rest(string) },
    ({ sequence, names }, context) => {
      if (names.length === 0) return new Context(context, numbered(sequence));
      if (names.length !== sequence.length)
        throw problem(`Cannot unpack ${sequence.length} elements into ${names.length}`);
      return new Context(
        context,
        names.map((name, at) => [name, sequence[at] ?? null]),
      );
    },
  ),
  func('def', { name: string, func: unevaluated }, ({ name, func: body }, context) => {
    const own = func(name, { args: rest(any), keywords }, (a) =>
      body.with([...numbered(a.args), ...a.keywords], defining),
    );
    const defining: Context = new Context(context, [], [own]);
    return defining;
  }),
  method(
    'assert',
    { obj: any, condition: lambda, message: optional(string, 'Assertion failed') },
    (a) => {
      if (truth(a.condition(a.obj))) return a.obj;
      throw problem(a.message);
    },
  ),
];
