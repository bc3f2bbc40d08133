/** Writers of one row on members of this release and of the previous one. */
// @covers quorum/owners quorum/rows quorum/spread storage-node/accept-history.ts
// @needs git

import { expect, test } from 'vitest';
import { launcher, run } from '../../support/cloud.ts';

test('the simulation finds no violation', async () => {
  // An import here would resolve the release's `#` paths in the working tree.
  const { code, stdout } = await run(launcher, ['sim', '--only', 'mixed-owners', '--seeds', '2']);
  expect([code, stdout]).toEqual([0, expect.stringContaining('seed 2: mixed-owners')]);
});
