/**
 * Under a limit of 512 MiB, each route that takes or returns a large document survives 300 slow
 * clients with its worst legal input. `PILEUS_TEST_CASES` is a pattern that selects cases.
 */
// @needs root
// @covers common/memory proxy/s3/dispatch proxy/s3/xml proxy/s3/minio proxy/swift/containers
import { test } from 'vitest';
import { survive } from '../support/memory/survive.ts';
import { worstCases } from '../support/memory/worst-cases.ts';

const selected = new RegExp(process.env.PILEUS_TEST_CASES ?? '');

test('no route ends a server with 512 MiB', { timeout: 3_600_000 }, async () => {
  await survive(Object.keys(worstCases).filter((name) => selected.test(name)));
});
