/** Seeded templates that nest functions, YAQL and groups, and ordinary templates of any size. */
import { seededRandom } from '#common';
import type { Value, ValueMap } from '../template/value-types.ts';
import {
  groupOf,
  mapOf,
  type OversizedRequest,
  templateOf,
  times,
  valueResource,
  yaql,
} from './oversized.ts';

const previewOf = (template: ValueMap): OversizedRequest => ({
  method: 'POST',
  path: '/stacks/preview',
  body: { stack_name: 's', template },
});

export function randomTemplate(seed: number): OversizedRequest {
  const random = seededRandom(seed);
  const pick = <T>(...all: readonly [T, ...T[]]): T => all[random.below(all.length)] ?? all[0];
  const size = () => pick(2, 10, 100, 1_000);
  const step = () =>
    pick(
      '.select([$, $])',
      '.selectMany([$, $])',
      '.select(str($) * 2)',
      '.distinct()',
      '.toList() * 2',
    );
  const text = (depth: number): Value => {
    if (depth === 0) return pick<Value>('K'.repeat(size()), { get_param: 'text' });
    return pick<() => Value>(
      () => ({ str_replace: { template: text(depth - 1), params: { K: text(depth - 1) } } }),
      () => ({ list_join: [text(depth - 1), list(depth - 1)] }),
      () => ({ make_url: { path: text(depth - 1) } }),
      () => yaql(`$.data * ${size()}`, text(depth - 1)),
    )();
  };
  const list = (depth: number): Value => {
    if (depth === 0)
      return pick<Value>(
        times(size(), (at) => `K${at}`),
        { get_param: 'list' },
      );
    const inner = () => list(depth - 1);
    return pick<() => Value>(
      () => ({ repeat: { for_each: { K: inner() }, template: pick(text, list)(depth - 1) } }),
      () => ({ [pick('list_concat', 'list_concat_unique')]: [inner(), inner()] }),
      () => ({ filter: [list(0), inner()] }),
      () => ({ str_split: ['K', text(depth - 1)] }),
      () =>
        yaql(
          `${times(pick(1, 5, 30), step).reduce((all, one) => `(${all}${one})`, '$.data')}.toList()`,
          inner(),
        ),
    )();
  };
  const resource = (depth: number): Value =>
    depth === 0
      ? valueResource(pick(text, list)(1 + random.below(5)))
      : groupOf(pick(2, 10, 30, 1_000), resource(depth - 1));
  const parameters = {
    text: { type: 'string', default: 'K'.repeat(size() * 10) },
    list: { type: 'json', default: times(size(), (at) => `K${at}`) },
  };
  const resources = mapOf(pick(1, 2, 4), 'r', () => resource(pick(0, 0, 1, 2, 3)));
  return previewOf(templateOf(resources, { parameters }));
}

/** A YAQL expression forces evaluation in the pool, where a test can see the budget. */
const expression = { sum: valueResource(yaql('1 + 1')) };

/** A factor of 1 gives a typical size. */
export const ordinaryTemplates: Readonly<Record<string, (factor: number) => OversizedRequest>> = {
  resources: (factor) =>
    previewOf(
      templateOf({
        ...expression,
        ...mapOf(50 * factor, 'r', (at) => ({
          ...valueResource({ str_replace: { template: 'host-N', params: { N: at } } }),
          depends_on: at === 0 ? [] : [`r${at - 1}`],
        })),
      }),
    ),
  members: (factor) =>
    previewOf(
      templateOf({ ...expression, g: groupOf(50 * factor, valueResource('node-%index%')) }),
    ),
  items: (factor) => {
    const items = times(500 * factor, (at) => `10.0.${at}.0/24`);
    const rules = {
      repeat: { for_each: { NET: { list_concat_unique: [items] } }, template: { from: 'NET' } },
    };
    return previewOf(
      templateOf({ v: valueResource(yaql('$.data.select($.from).distinct().len()', rules)) }),
    );
  },
};
