/** Refusals and the end of a session. Each leaves the user logged in. */

import { expect, onTestFinished } from 'vitest';
import { until } from '#common/testing/until';
import type { DashboardUser } from '../../../conformance/dashboard/dashboard-user.ts';
import type { TestCloud } from '../../../support/cloud.ts';

export async function auditRefusal(person: DashboardUser, cloud: TestCloud): Promise<void> {
  const { user } = await person.page.request
    .get(`${person.home}session`, { headers: await person.sessionHeaders() })
    .then((one) => one.json());
  const answer = await person.page.request.post(
    `${person.home}api/identity/v3/users/${user.id}/password`,
    {
      headers: { ...(await person.sessionHeaders()), 'X-Pileus-Refusal': 'fine' },
      data: { user: { original_password: 'wrong', password: 'another passphrase' } },
    },
  );
  expect([answer.status(), answer.headers()['x-pileus-refusal']]).toEqual([200, '401']);
  const id = answer.headers()['x-openstack-request-id'];
  await until(async () => {
    const records = JSON.parse(await cloud.pileus(['audit', '--json']));
    expect(records).toContainEqual(expect.objectContaining({ request_id: id, status: 401 }));
  });
}

export async function logOutEverywhere(person: DashboardUser, cloud: TestCloud): Promise<void> {
  await person.page.route(
    '**/session',
    (route) => route.fulfill({ status: 503, body: 'No controller.' }),
    { times: 1 },
  );
  await person.button(/^Logged in as/).click();
  await person.button('Log out').click();
  await person.page
    .getByText(/^You are still logged in\. Log out again\. .*“No controller\.”/)
    .waitFor();
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('503')]);
  const other = await person.page.context().newPage();
  onTestFinished(() => other.close());
  await other.goto(`${person.home}access`);
  await other.getByText(cloud.info.s3.access_key).first().waitFor();
  await other.evaluate('globalThis.isSamePage = true');
  await person.logOut();
  await other.locator('main.entrance').waitFor();
  expect(await other.evaluate('globalThis.isSamePage')).toBeUndefined();
  await person.logIn();
}

export async function keepLoginDialog(person: DashboardUser): Promise<void> {
  await person.show('access');
  await person.page.context().clearCookies();
  await person.show('buckets');
  await person.page.getByText('Your session has ended').waitFor();
  for (let presses = 0; presses < 3; presses++) await person.page.keyboard.press('Escape');
  await person.settled();
  expect(await person.page.locator('dialog:modal').count()).toBe(1);
  await person.logIn();
  expect(person.faults.splice(0).filter((fault) => !/401|WebSocket/.test(fault))).toEqual([]);
}
