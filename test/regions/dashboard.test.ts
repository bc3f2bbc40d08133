/** The dashboard of two joined regions. The tests run in order, on the same clouds. */
// @covers dashboard/pages/cluster server/data-plane/regions
// @needs root namespaces procps vde2 chromium

import { afterAll, beforeAll, expect, test } from 'vitest';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { checkPage } from '../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { joinCloud, startCloud } from './joined-clouds.ts';

let machines: TestMachines;
let person: DashboardUser;
const password = 'a long password';

beforeAll(async () => {
  machines = await TestMachines.start('dashboard-regions', { count: 2, regions: 2, disks: 0 });
  const [paris, oslo] = [machines.get('m1'), machines.get('m2')];
  await Promise.all([startCloud(paris, 'storage'), startCloud(oslo, 'storage')]);
  await joinCloud(paris, oslo, ['paris', 'oslo']);
  await paris.pileus(['policy', 'add', 'eu', '--regions', 'paris,oslo']);
  await call(dataFolder(paris.data), 'user-create', {
    project: 'team',
    name: 'ada',
    password,
    role: 'member',
  });
  person = await DashboardUser.before({ info: await paris.info() });
  await person.logIn();
  const type = await person.page.request.post(`${person.home}api/volume/v3/types`, {
    headers: await person.sessionHeaders(),
    data: { volume_type: { name: 'mirrored', extra_specs: { replication_enabled: '<is> True' } } },
  });
  expect(type.status()).toBe(200);
  await person.logIn('ada', password);
});

afterAll(async () => {
  await person?.close();
  await machines?.remove();
});

const ofOslo = (text: string | RegExp) => person.row('oslo').getByText(text).first().waitFor();

test("a user sees a volume's mirror and its lag", async () => {
  await person.show('volumes?new');
  await person.field('Type').selectOption('mirrored');
  await person.submit({ Name: 'ledger', Size: '1' });
  await person
    .row('ledger')
    .getByText(/seconds?$/)
    .waitFor();
  await person.link('ledger').click();
  await person.page.getByText('Mirrored', { exact: true }).waitFor();
  await ofOslo(/seconds?$/);
  await checkPage(person, 'mirror');
});

test('a user creates an asynchronous bucket, and sees what waits while the link is cut', async () => {
  await person.show('buckets?new');
  await person.field('Storage policy').selectOption('eu');
  await person.submit({ Name: 'photos' });
  await person.show('buckets/photos?tab=replication');
  await person.row('paris').getByText('Home').waitFor();
  await ofOslo('Connected');
  machines.setLink(1, 2, 'down');
  await person.link('Objects').click();
  await person.upload({ name: 'cat.txt', mimeType: 'text/plain', buffer: Buffer.from('purr') });
  await person.link('cat.txt').click();
  await person.page.getByRole('dialog').getByText('Pending').waitFor();
  await person.show('buckets/photos?tab=replication');
  await ofOslo('Unreachable');
  await ofOslo('4 B');
  await checkPage(person, 'asynchronous-bucket');
});

test("the operator sees the lag, and the switch opens the other region's page", async () => {
  await person.logIn();
  await person.show('machines');
  await ofOslo('Unreachable');
  await person.row('team/photos').waitFor();
  await checkPage(person, 'regions');
  machines.setLink(1, 2, 'up');
  await ofOslo('Connected');
  await person.button('Region paris').press('Enter');
  await person.button('oslo').press('Enter');
  await person.page.waitForURL(`${(await machines.get('m2').info()).endpoints.dashboard}machines`);
});

test('after the loss of a region, the operator sees what has only one copy', async () => {
  await person.logIn();
  await machines.get('m2').powerOff();
  await machines.get('m1').pileus(['region', 'remove', 'oslo', '--lost']);
  await person.show('machines');
  await person.row('team/photos').getByText('No copy').waitFor();
  await person.page.getByText('Volumes with fewer copies than they asked for').waitFor();
  await checkPage(person, 'too-few-copies');
});
