/** Commands that log in to the API, as users with a second factor. */
// @covers cli/servers/credentials.ts cli/servers/session.ts

import { expect, onTestFinished, test } from 'vitest';
import { launcher, pileus, runOk, TestCloud } from '../support/cloud.ts';

test("commands work with an enrolled administrator's openrc, and elsewhere with a passcode", async () => {
  const settings = 'identity: { administratorsNeedSecondFactor: true }';
  const cloud = await TestCloud.start('second-factor', settings, ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  // With an openrc, `export` asks the API.
  const exportWith = (variables: string) =>
    runOk('sh', [
      '-c',
      `. "$1/openrc" && ${variables} "$2" export 2>&1; true`,
      '',
      cloud.data,
      launcher,
    ]);
  const elsewhere = 'PILEUS_DATA=$1/absent';
  expect(await exportWith('')).toContain('projects:');
  const enrolled = await pileus(['user', 'totp', 'enrol', 'admin', '--json', '--data', cloud.data]);
  const [code] = JSON.parse(enrolled.stdout).recovery_codes;
  expect(await exportWith('')).toContain('projects:');
  expect(await exportWith('OS_PASSWORD=wrong')).toContain('Cannot log in');
  expect(await exportWith(elsewhere)).toContain('Set OS_PASSCODE');
  expect(await exportWith(`${elsewhere} OS_PASSCODE=${code}`)).toContain('projects:');
});
