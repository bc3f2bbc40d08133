/** Ceph's s3-tests. `PILEUS_TEST_S3_TESTS` names a clone to use instead of the one on GitHub. */
// @covers proxy/s3
// @needs python3-venv git

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runOk, scratchFolder } from '../support/cloud.ts';

const suite = join(import.meta.dirname, '../conformance/s3-tests');
const repository = process.env.PILEUS_TEST_S3_TESTS ?? 'https://github.com/ceph/s3-tests';
const timeoutMs = 3_900_000;

test('exactly the listed tests fail', { timeout: timeoutMs }, async () => {
  const listed = fs.readFileSync(join(suite, 'expected-failures.txt'), 'utf8');
  const [, commit = ''] = /^# For commit (\w+)/.exec(listed) ?? [];
  const folder = scratchFolder('s3-tests-source');
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  await runOk('git', ['clone', '--no-checkout', '--', repository, folder]);
  await runOk('git', ['checkout', commit], { cwd: folder });
  const output = await runOk(process.execPath, [join(suite, 'run.ts'), folder], { timeoutMs });
  expect(output.slice(-4000)).toMatch(/\d+ passed.*expected to fail, but passed: none/s);
});
