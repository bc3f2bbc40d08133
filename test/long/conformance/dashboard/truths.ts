/** What pages say about buckets and users is true, and stays so when they change. */

import { expect, onTestFinished } from 'vitest';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { shareLinkOf } from '../../../conformance/dashboard/buckets.ts';
import { DashboardUser } from '../../../conformance/dashboard/dashboard-user.ts';
import type { TestCloud } from '../../../support/cloud.ts';

export async function labelNewBucket(person: DashboardUser, cloud: TestCloud): Promise<void> {
  const isLabelled = async (badge: string, word: string) => {
    await person.page.goto(`${person.home}buckets`);
    await person.row('fresh').getByText(badge, { exact: true }).waitFor();
    expect(await cloud.pileus(['bucket', 'list'])).toMatch(RegExp(`^fresh .* ${word} `, 'm'));
  };
  const send = async (headers: Record<string, string>) => {
    const options = { headers: { ...(await person.sessionHeaders()), ...headers }, data: 'a' };
    expect((await person.page.request.put(`${person.home}api/s3/fresh/a`, options)).ok()).toBe(
      true,
    );
  };
  await person.show('buckets?new');
  await person.submit({ Name: 'fresh' });
  await send({});
  await isLabelled('Private', 'private');
  await person.show('buckets/fresh');
  await shareLinkOf(person, 'a');
  await isLabelled('Shared by link', 'links');
  await person.show('buckets/fresh?tab=access');
  await person.page.getByRole('row', { name: /^fresh\/a/ }).waitFor();
  expect(await person.page.locator('main').innerText()).not.toContain('Temporary URLs');
  await send({ 'x-amz-acl': 'public-read' });
  await isLabelled('Objects can be public', 'per-object');
}

export async function endDisabledUser(person: DashboardUser, cloud: TestCloud): Promise<void> {
  const password = 'a member who leaves';
  await call(dataFolder(cloud.data), 'user-create', {
    project: 'leaving',
    name: 'lea',
    password,
    role: 'member',
    s3: true,
  });
  await cloud.pileus(['bucket', 'create', 'payroll', '--project', 'leaving']);
  const lea = await DashboardUser.before(cloud);
  onTestFinished(() => lea.close());
  await lea.logIn('lea', password);
  await lea.show('access');
  const [{ access_key: key }] = JSON.parse(
    await cloud.pileus(['user', 'key', 'list', 'lea', '--json']),
  );
  await cloud.pileus(['user', 'key', 'suspend', key]);
  await lea.page.reload();
  await lea
    .row(key)
    .getByText(/administrator/)
    .waitFor();
  expect(await lea.button(/^Resume/).count()).toBe(0);
  await lea.show('buckets');
  await lea.link('payroll').waitFor();
  await person.show('users');
  await person.button('Disable lea').click();
  await person.submit();
  await lea.page.getByText('Your session has ended').waitFor();
  expect(await lea.page.getByText('payroll').isVisible()).toBe(false);
  await person.button('Delete lea').click();
  await person.submit();
  await cloud.pileus(['bucket', 'delete', 'payroll']);
  await person.show('audit');
  await person.field('User').selectOption({ label: 'lea (deleted)' });
  await person.field('Show token requests').check();
  await person.page.getByRole('cell', { name: /^lea/ }).first().waitFor();
}
