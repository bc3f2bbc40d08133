/** Runs the scenarios of `testing/shared-host.ts` in private namespaces. */
// @needs root networks iputils-ping
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('the switch survives an upgrade, a firewall reload and a FORWARD policy of DROP, and leaves nothing behind', async () => {
  const scenarios = `${import.meta.dirname}/../testing/shared-host.ts`;
  const ran = await promisify(execFile)('unshare', [
    '--mount',
    '--net',
    process.execPath,
    scenarios,
  ]);
  expect(ran.stdout).toBe('passed');
});
