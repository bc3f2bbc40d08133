/** A full store gets a disk of the same size, or a machine. */
// @covers storage-node/space membership/ring
// @needs root e2fsprogs

import { test } from 'vitest';
import { type GrowOptions, growFullStore } from '../../../cluster/full-disk/grow-store.ts';

test.for<GrowOptions>([
  { data: 'replicas', added: 'disk' },
  { data: '4+2', added: 'disk' },
  { data: 'both', added: 'disk' },
  { data: 'replicas', added: 'machine' },
  { data: '4+2', added: 'machine' },
  { data: 'both', added: 'machine' },
])('a full store with $data takes a further $added', { timeout: 900_000 }, growFullStore);
