/**
 * The short form of `fill-and-grow.test.ts`. Its new disk is larger, because on a busy machine the
 * load runs for long enough to use up what an equal one adds.
 */
// @needs root e2fsprogs

import { test } from 'vitest';
import { growFullStore } from './grow-store.ts';

test('a full store with replicas and fragments takes a further disk', { timeout: 600_000 }, () =>
  growFullStore({ data: 'both', added: 'larger disk' }),
);
