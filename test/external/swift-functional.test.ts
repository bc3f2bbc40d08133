/** Swift's functional tests, from Debian's source package. */
// @covers proxy/swift
// @needs python3-pytest python3-swift python3-swiftclient python3-keystoneclient

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runOk } from '../support/cloud.ts';

const suite = join(import.meta.dirname, '../conformance/swift-functional');
const timeoutMs = 2_100_000;

test.each([
  ['TempAuth', []],
  ['Keystone', ['--keystone']],
])('they pass with %s', { timeout: timeoutMs }, async (_, options) => {
  const output = await runOk(process.execPath, [join(suite, 'run.ts'), ...options], { timeoutMs });
  expect(output.slice(-4000)).toContain('not expected to fail: none');
});
