/** The second factor in the browser. zbar reads the QR code, and oathtool makes the passcodes. */
// @covers core/identity/authenticate core/dashboard dashboard/components
// @needs chromium oathtool zbar-tools

import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runOk, TestCloud } from '../support/cloud.ts';
import { DashboardUser } from './dashboard/dashboard-user.ts';

let cloud: TestCloud;
let person: DashboardUser;

beforeAll(async () => {
  const settings = 'identity: { administratorsNeedSecondFactor: true }';
  cloud = await TestCloud.start('second-factor', settings, ['--only', 'storage']);
  person = await DashboardUser.before(cloud);
});
afterAll(async () => {
  await person?.close();
  await cloud?.remove();
});

const passcodeOf = async (secret: string) =>
  (await runOk('oathtool', ['--totp', '--base32', secret])).trim();

async function enter(label: string, text: string) {
  await person.page.getByLabel(label, { exact: true }).fill(text);
  await person.page.keyboard.press('Enter');
}

async function beginLogIn(name: string, password: string) {
  await person.page.getByLabel('User name').fill(name);
  await enter('Password', password);
}

async function scanAndEnrol() {
  const path = join(cloud.data, '..', 'code.png');
  await person.page.getByRole('img', { name: /^QR code/ }).screenshot({ path });
  const uri = new URL(await runOk('zbarimg', ['--quiet', '--raw', '--nodbus', path]));
  const secret = uri.searchParams.get('secret') ?? '';
  await enter('One-time password', await passcodeOf(secret));
  const codes = await person.page.getByText(/^\w{4}-\w{4}-\w{4}-\w{4}\s/).innerText();
  await person.button('I saved them, log in again').click();
  return { secret, codes: codes.trim().split('\n') };
}

test('an administrator enrols at the login, and turns the factor off with a recovery code', async () => {
  const { username, password } = cloud.info.admin;
  await person.page.goto(person.home);
  await beginLogIn(username, password);
  const { secret, codes } = await scanAndEnrol();
  expect(codes).toHaveLength(10);
  await enter('One-time password', await passcodeOf(secret));
  await person.link('Home').waitFor();
  expect(await cloud.pileus(['user', 'show', username])).toContain('second factor');
  await person.show('account');
  await person.page.getByLabel('Your password').fill(password);
  await enter('One-time password', codes[0] ?? '');
  await person.button('Set up').waitFor();
});

test('a member enrols under Account, and the operator resets the factor', async () => {
  const password = 'correct horse';
  await cloud.pileus(['user', 'create', 'ada', '--project', 'team', '--password', password]);
  await person.logIn('ada', password);
  await person.show('account');
  await enter('Your password', password);
  const { codes } = await scanAndEnrol();
  await beginLogIn('ada', password);
  await enter('One-time password', codes[1] ?? '');
  await person.link('Home').waitFor();
  await cloud.pileus(['user', 'totp', 'reset', 'ada']);
  await person.logIn('ada', password);
});
