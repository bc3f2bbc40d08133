/** What an administrator does about a project's load. */

import { expect } from 'vitest';
import { until } from '#common/testing/until';
import { checkPage } from '../../../conformance/dashboard/check-pages.ts';
import type { DashboardUser } from '../../../conformance/dashboard/dashboard-user.ts';
import type { TestCloud } from '../../../support/cloud.ts';
import type { S3Client } from '../../../support/s3-client.ts';

export async function changeRates(person: DashboardUser, cloud: TestCloud): Promise<void> {
  await cloud.pileus(['bucket', 'create', 'paced', '--project', 'paced']);
  await cloud.pileus(['bucket', 'create', 'later', '--project', 'paced']);
  await cloud.pileus(['quota', 'set', 'paced', '--requests', '70']);
  // No open page is told of a project that a command creates.
  await person.page.goto(`${person.home}projects`);
  await person.button('Quotas paced').click();
  expect(await person.field('Requests per second').inputValue()).toBe('70');
  await person.field('Bandwidth per second').fill('1.5');
  // Another administrator changes what this form has loaded.
  await cloud.pileus(['quota', 'set', 'paced', '--requests', '80']);
  await cloud.pileus(['quota', 'set', 'paced', '--bucket', 'later', '--requests', '9']);
  await person.field('Rate limits of').selectOption('paced');
  await person.submit({ 'Bandwidth per second': '0' }, 'Enter at least 1 B');
  await person.submit({ 'Bandwidth per second': '100Mb' }, 'can mean bits');
  await person.submit({ 'Requests per second': '5', 'Bandwidth per second': '' });
  expect(JSON.parse(await cloud.pileus(['quota', 'show', 'paced', '--json'])).rates).toEqual({
    requests_per_second: 80,
    bytes_per_second: 1.5 * 1024 ** 2,
    buckets: [
      { name: 'later', requests_per_second: 9, bytes_per_second: null },
      { name: 'paced', requests_per_second: 5, bytes_per_second: null },
    ],
  });
  for (const name of ['paced', 'later']) await cloud.pileus(['bucket', 'delete', name]);
}

export async function suspendKey(
  person: DashboardUser,
  cloud: TestCloud,
  s3: S3Client,
): Promise<void> {
  const key = cloud.info.s3.access_key;
  const status = async () => (await s3.send({ method: 'GET', path: '/media' })).status;
  await person.show('requests?by=key');
  // The key has a row only while it sends requests.
  let isClicked = false;
  const limits = person.row(key).getByRole('button', { name: /^Rate limits/ });
  await Promise.all([
    limits.click().finally(() => (isClicked = true)),
    until(async () => (await status()) === 200 && isClicked),
  ]);
  await person.field('Requests per second').waitFor();
  await person.button('Cancel').click();
  await checkPage(person, 'requests');
  await person.click(person.button('Suspend a key'));
  await person.submit({ 'Access key ID': key });
  await until(async () => (await status()) === 403);
  await person.show('audit');
  await person.page
    .getByRole('row', { name: RegExp(`suspend access key.*${key}`) })
    .first()
    .waitFor();
  await person.show('access/all');
  await person.page.getByRole('row', { name: RegExp(`${key}.*Suspended`) }).waitFor();
  await person.show('access');
  await person.click(person.row(key).getByRole('button', { name: 'Resume' }));
  await until(async () => (await status()) === 200);
}
