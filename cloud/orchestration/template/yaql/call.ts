/** Resolves a call to an overload by argument count, keywords and types, or refuses it. */
import { problem } from '../problem.ts';
import { type Argument, type Context, type Overload, type Parameter, pair } from './signature.ts';
import type { Item } from './values.ts';

export interface Invocation {
  readonly name: string;
  readonly isMethod: boolean;
  /** The receiver of a method comes first. */
  readonly given: readonly Argument[];
}

export function call(
  overloads: readonly Overload[],
  invocation: Invocation,
  context: Context,
): Item {
  const { name, isMethod, given } = invocation;
  const form = isMethod ? 'method' : 'function';
  const candidates = overloads.filter((one) => one.form === form || one.form === 'both');
  if (candidates.length === 0)
    throw problem(
      `Unknown ${form} "${name}": write it as ${isMethod ? `${name}(value)` : `value.${name}()`}`,
    );
  for (const overload of candidates) {
    const bound = bind(overload, given);
    const taken = bound && take(overload, bound);
    if (taken !== undefined) return overload.run(taken, context);
  }
  const named = given.flatMap((one) => one.pair?.[0].word ?? []);
  const odd = named.find((keyword) =>
    candidates.every((one) => !Object.hasOwn(one.parameters, keyword)),
  );
  const cause = odd === undefined ? '' : `: there is no parameter "${odd}"`;
  throw problem(
    `No ${form} "${name}" matches supplied arguments${cause}. It takes ${candidates.map(signatureOf).join(' or ')}`,
  );
}

interface Bound {
  readonly byName: ReadonlyMap<string, Argument>;
  readonly positional: readonly Argument[];
  readonly keywords: ReadonlyMap<string, Argument>;
}

/** Binds arguments to parameters, without evaluating them. */
function bind({ parameters }: Overload, args: readonly Argument[]): Bound | undefined {
  const all = Object.entries(parameters);
  const collector = (what: Parameter<unknown>['collects']) =>
    all.find(([, one]) => one.collects === what)?.[1];
  const single = all.filter(([, one]) => one.collects === undefined);
  const takesPairs = collector('positional')?.take === pair.take;
  const unnamed = args.filter((one) => takesPairs || one.pair === undefined);
  const byName = new Map<string, Argument>();
  const keywords = new Map<string, Argument>();
  for (const [index, [name]] of single.entries()) {
    const argument = unnamed[index];
    if (argument !== undefined) byName.set(name, argument);
  }
  for (const [{ word }, argument] of args.flatMap((one) =>
    !takesPairs && one.pair ? [one.pair] : [],
  )) {
    if (word === undefined || byName.has(word) || keywords.has(word)) return undefined;
    (single.some(([name]) => name === word) ? byName : keywords).set(word, argument);
  }
  const positional = unnamed.slice(single.length);
  const fits =
    (positional.length === 0 || collector('positional') !== undefined) &&
    (keywords.size === 0 || collector('keywords') !== undefined) &&
    single.every(([name, { preset }]) => preset !== undefined || byName.has(name));
  return fits ? { byName, positional, keywords } : undefined;
}

function take({ parameters }: Overload, bound: Bound): Record<string, unknown> | undefined {
  const taken: Record<string, unknown> = {};
  for (const [name, parameter] of Object.entries(parameters)) {
    const argument = bound.byName.get(name);
    if (parameter.collects === 'keywords')
      taken[name] = new Map([...bound.keywords].map(([keyword, one]) => [keyword, one.value()]));
    else if (parameter.collects === 'positional') {
      const values = bound.positional.map((one) => parameter.take(one));
      if (values.includes(undefined)) return undefined;
      taken[name] = values;
    } else if (argument === undefined) taken[name] = parameter.preset?.value;
    else {
      taken[name] = parameter.take(argument);
      if (taken[name] === undefined) return undefined;
    }
  }
  return taken;
}

function signatureOf({ name, parameters }: Overload): string {
  const all = Object.entries(parameters).map(([key, { type, preset, collects }]) => {
    const text = `${key}: ${type}${collects === undefined ? '' : '...'}`;
    return preset === undefined ? text : `[${text}]`;
  });
  return `${name}(${all.join(', ')})`;
}
