/** What a server's page promises, checked in a real guest. */

import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import type { DashboardUser } from '../../../conformance/dashboard/dashboard-user.ts';
import { run } from '../../../support/cloud.ts';

const sshOptions =
  '-o BatchMode=yes -o ConnectTimeout=30 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null';
const patiently = { timeoutMs: 600_000 };

/** Requires the flavors `grain`, with a disk of 1 GiB, and `pebble`, with 2 GiB. */
export async function useRealGuest(person: DashboardUser, folder: string): Promise<void> {
  const { page } = person;
  await person.show('servers?new');
  for (const name of ['pileus-guest', 'grain']) await page.getByRole('radio', { name }).check();
  const [key] = await Promise.all([
    page.waitForEvent('download'),
    person.submit({ Name: 'shown' }),
  ]);
  copyFileSync(await key.path(), join(folder, key.suggestedFilename()));
  await person.link('shown').click();
  const printed = page.getByText(/^chmod .* root@172\./);
  const line = String(await printed.textContent());
  const inGuest = async (script: string) =>
    (await run('sh', ['-c', `${line} ${sshOptions} "$0"`, script], { cwd: folder })).stdout.trim();
  const prints = (script: string, output: string) =>
    until(async () => expect(await inGuest(script)).toBe(output), patiently);
  await prints('cat /etc/hostname', 'shown');

  await inGuest(
    'mkdir /tmp/site && echo served >/tmp/site/index.html && httpd -p 8080 -h /tmp/site',
  );
  await prints('wget -qO- http://127.0.0.1:8080/', 'served');
  const url = `http://${line.split('@').at(-1)}:8080/`;
  const fetched = async () => (await run('curl', ['-s', '-m', '3', '--noproxy', '*', url])).stdout;
  expect(await fetched()).toBe('');
  await person.field('Port').first().fill('8080');
  await person.button('Open port').first().click();
  await until(async () => expect(await fetched()).toBe('served\n'), patiently);
  await person.button('Close tcp 8080').click();
  await person.submit();
  await until(async () => expect(await fetched()).toBe(''), patiently);

  const hasDisk = async (gibs: number) => {
    await page
      .getByRole('definition')
      .getByText(RegExp(`${gibs}\\sGiB disk`))
      .waitFor();
    await prints('cat /sys/block/vda/size', String(gibs * 2 ** 21));
  };
  await hasDisk(1);
  await inGuest('echo before >/root/mark && sync');
  await person.button('Resize').click();
  await page.getByRole('radio', { name: 'pebble' }).check();
  await person.submit();
  await person.button('Revert resize').waitFor({ timeout: patiently.timeoutMs });
  await hasDisk(2);
  await prints('echo after >/root/mark && sync && cat /root/mark', 'after');
  await person.button('Revert resize').click();
  await person.submit();
  await hasDisk(1);
  expect(await inGuest('cat /root/mark')).toBe('before');
}
