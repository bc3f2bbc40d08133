import { expect, test } from 'vitest';
import type { RowRef } from '../tables.ts';
import { packRef, unpackRef } from './packed-rows.ts';

test.each<Partial<RowRef>>([
  {},
  { mayBound: true },
  { epoch: 3, fence: { scope: 's', epoch: 2 }, passage: { to: 'q', step: 'seal' } },
])('a reference crosses threads unchanged (%j)', (more) => {
  const ref = { table: 't', partition: 'p', sort: 's', ...more };
  expect(unpackRef(packRef(ref))).toEqual(ref);
});
