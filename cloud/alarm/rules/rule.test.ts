import { expect, test } from 'vitest';
import { ruleOf } from './rule.ts';

test('a null in an event condition selects the default', () => {
  const query = [{ field: 'traits.state', value: 'error', op: null, type: null }];
  expect(ruleOf('event', { query }, new Set())).toMatchObject({ query: [{ op: 'eq', type: '' }] });
});
