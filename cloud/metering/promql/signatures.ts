/** Argument counts and types of PromQL's functions, aggregations and operators. */
import { invalid } from '../failures.ts';
import { dateFunctions, elementwiseFunctions } from './functions.ts';
import type { Binary, Node } from './tree.ts';
import { overTime } from './windows.ts';

const typeNames = { s: 'scalar', t: 'string', v: 'instant vector', r: 'range vector' } as const;
type Type = keyof typeof typeNames;

const all = (names: readonly string[], signature: string) =>
  names.map((name): [string, string] => [name, signature]);

/** One letter of `typeNames` per argument. The last may be optional (`?`) or repeated (`*`). */
const signatures: ReadonlyMap<string, string> = new Map([
  ...all(Object.keys(elementwiseFunctions), 'v'),
  ...all(Object.keys(dateFunctions), 'v?'),
  ...all([...Object.keys(overTime), 'absent_over_time'], 'r'),
  ...all(['scalar', 'timestamp', 'absent', 'sort', 'sort_desc'], 'v'),
  ...all(['sum', 'avg', 'count', 'group', 'min', 'max', 'stdvar', 'stddev'], 'v'),
  ...all(['topk', 'bottomk', 'quantile', 'histogram_quantile'], 'sv'),
  ...all(['time', 'pi'], ''),
  ...all(['clamp_min', 'clamp_max'], 'vs'),
  ...Object.entries({
    round: 'vs?',
    clamp: 'vss',
    vector: 's',
    count_values: 'tv',
    predict_linear: 'rs',
    quantile_over_time: 'sr',
    label_replace: 'vtttt',
    label_join: 'vttt*',
  }),
]);

export function checkArguments(name: string, args: readonly Node[]): void {
  const signature = signatures.get(name);
  if (signature === undefined)
    throw invalid(`The PromQL function ${name} is not implemented. Rewrite the query without it`);
  const types = [...signature.replace(/[?*]$/, '')] as Type[];
  const least = types.length - (signature.length - types.length);
  const most = signature.endsWith('*') ? Number.POSITIVE_INFINITY : types.length;
  if (args.length < least || args.length > most) {
    const count =
      least === most ? least : args.length < least ? `at least ${least}` : `at most ${most}`;
    throw invalid(
      `parse error: expected ${count} argument(s) in call to "${name}", got ${args.length}`,
    );
  }
  for (const [at, node] of args.entries()) {
    const [expected = 'v', actual] = [types[at] ?? types.at(-1), typeOf(node)];
    if (actual !== expected)
      throw invalid(
        `parse error: expected type ${typeNames[expected]} in call to "${name}", got ${typeNames[actual]}`,
      );
  }
}

export function checkModifiers({ op, left, right, bool, matching }: Binary): void {
  if (bool && !['==', '!=', '<', '<=', '>', '>='].includes(op))
    throw invalid('parse error: bool modifier can only be used on comparison operators');
  if (matching.labels.length > 0 && (typeOf(left) !== 'v' || typeOf(right) !== 'v'))
    throw invalid('parse error: vector matching only allowed between instant vectors');
  if (matching.many !== undefined && ['and', 'or', 'unless'].includes(op))
    throw invalid(`parse error: no grouping allowed for "${op}" operation`);
}

function typeOf(node: Node): Type {
  switch (node.kind) {
    case 'number':
      return 's';
    case 'text':
      return 't';
    case 'window':
    case 'subquery':
      return 'r';
    case 'minus':
      return typeOf(node.of);
    case 'binary':
      return typeOf(node.left) === 's' && typeOf(node.right) === 's' ? 's' : 'v';
    case 'call':
      return ['scalar', 'time', 'pi'].includes(node.name) ? 's' : 'v';
    default:
      return 'v';
  }
}
