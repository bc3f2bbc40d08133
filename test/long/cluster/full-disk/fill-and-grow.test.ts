/** A full store gets a disk of the same size, or a machine. */
// @covers storage-node/space membership/ring
// @needs root e2fsprogs

import { test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { type GrowOptions, growFullStore } from '../../../cluster/full-disk/grow-store.ts';

/** The first four add a disk and a machine to both replicas and fragments. */
const allCases: readonly GrowOptions[] = [
  { data: 'replicas', added: 'disk' },
  { data: '4+2', added: 'disk' },
  { data: 'both', added: 'disk' },
  { data: 'both', added: 'machine' },
  { data: 'replicas', added: 'machine' },
  { data: '4+2', added: 'machine' },
];

test.for(allCases.slice(0, casesOf({ usual: 4, all: 6 })))(
  'a full store with $data takes a further $added',
  { timeout: 900_000 },
  growFullStore,
);
