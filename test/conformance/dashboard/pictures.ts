/**
 * `npm run pictures` renews the pictures of the README and the manual, on three simulated machines.
 * It needs root and an idle machine. `npm run pictures -- FOLDER [VIEW…]` draws every page in the
 * views of `sheets.ts`, for review.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root, TestCloud } from '../../support/cloud.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { loadCluster } from './cluster-load.ts';
import { DashboardUser } from './dashboard-user.ts';
import { takePictures } from './sheets.ts';
import { fillBuckets } from './showcase.ts';

/** Enough traffic for the overview's graphs. */
const graphMs = 120_000;

async function takeManualPictures(machines: TestMachines): Promise<void> {
  await machines.formCluster({ cloud: { partPower: 6 } }, ['--only', 'storage']);
  const cloud = { info: await machines.get('m1').info() };
  await fillBuckets(cloud);
  const person = await DashboardUser.before(cloud);
  const { page } = person;
  // Printed commands would begin with the path of this checkout.
  await page.route('**/session', async (route) => {
    const response = await route.fetch();
    const session = await response.json();
    await route.fulfill({ response, json: session && { ...session, command: undefined } });
  });
  const take = async (file: string, path: string, text: string, health = 'Healthy') => {
    await person.show(path);
    await page.getByText(text).first().waitFor();
    await person.settled();
    await page.locator('.bar').getByText(health).waitFor();
    await page.evaluate('document.activeElement.blur()');
    await page.screenshot({ path: join(root, 'docs', file) });
    console.log(file);
  };
  const takeUnderLoad = async () => {
    const graphs = sleep(graphMs);
    await page.setViewportSize({ width: 1360, height: 870 });
    await person.logIn();
    await take('dashboard.png', 'buckets/media/launch', 'signups.csv');
    await take(
      'user/dashboard-object.png',
      'buckets/media/launch?file=signups.csv',
      'team = growth',
    );
    await take('user/dashboard-access.png', 'buckets/website?tab=access', 'Static website');
    await person.show('account');
    await graphs;
    await take('overview.png', '', 'Request latency');
  };
  try {
    const taken = takeUnderLoad();
    await Promise.all([loadCluster(machines.get('m1'), taken), taken]);
    await machines.get('m3').powerOff();
    // The devices below have the paths of temporary folders.
    await page.setViewportSize({ width: 1360, height: 724 });
    await take('operator/dashboard-machines.png', 'machines', 'Machine m3 is down', 'Degraded');
  } finally {
    await person.close();
  }
}

const [, , folder, ...views] = process.argv;

if (folder === undefined) {
  const machines = await TestMachines.start('pictures', { diskMib: 32_768 });
  await takeManualPictures(machines).finally(() => machines.remove());
} else {
  const cloud = await TestCloud.start(
    'pictures',
    'image: { guest: false }\ncompute: { hypervisor: fake, hosts: 2 }\n',
  );
  await takePictures(cloud, folder, views).finally(() => cloud.remove());
}
