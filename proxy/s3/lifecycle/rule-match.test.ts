import { expect, test } from 'vitest';
import { tagsField } from '#objects';
import { type LifecycleFilter, transitionMinimum } from '../config/lifecycle.ts';
import { ruleOf } from '../testing/lifecycle-rule.ts';
import { dueMs, matchesObject, mayTransition } from './rule-match.ts';

test.each<[Partial<LifecycleFilter>, boolean]>([
  [{ prefix: 'logs/', sizeAbove: 9, sizeBelow: 11, tags: [['a', '1']] }, true],
  [{ prefix: 'other' }, false],
  [{ sizeAbove: 10 }, false],
  [{ sizeBelow: 10 }, false],
  [
    {
      tags: [
        ['a', '1'],
        ['b', '1'],
      ],
    },
    false,
  ],
])('the filter %j matches: %s', (filter, matches) => {
  const object = { name: 'logs/1', size: 10, system: { [tagsField]: 'a=1&b=2' } };
  expect(matchesObject(ruleOf({}, filter).filter, object)).toBe(matches);
});

test.each([
  [undefined, {}, 1, 'STANDARD_IA', true],
  ['all_storage_classes_128K', {}, 131_072, 'GLACIER', true],
  ['all_storage_classes_128K', {}, 131_071, 'GLACIER', false],
  ['all_storage_classes_128K', { sizeAbove: 0 }, 1, 'GLACIER', true],
  ['all_storage_classes_128K', { sizeBelow: 9 }, 1, 'GLACIER', true],
  ['varies_by_storage_class', {}, 1, 'GLACIER', true],
  ['varies_by_storage_class', {}, 1, 'STANDARD_IA', false],
])(
  'with the minimum %s and the filter %j, %i bytes move to %s: %s',
  (minimum, filter, size, to, may) => {
    const system = minimum === undefined ? {} : { [transitionMinimum.field]: minimum };
    expect(mayTransition({ system }, ruleOf({}, filter), { size, to })).toBe(may);
  },
);

test('a rule is due at its date, or at the midnight after its days', () => {
  const dayMs = 86_400_000;
  expect(dueMs({ dateMs: 5 }, 9, dayMs)).toBe(5);
  expect([dueMs({ days: 1 }, 1, dayMs), dueMs({ days: 1 }, 1, 1000)]).toEqual([2 * dayMs, 1001]);
});
