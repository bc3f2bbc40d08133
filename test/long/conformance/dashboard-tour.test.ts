/**
 * Every page of a cloud with awkward content, as a reader, a member and an administrator. No
 * control may be out of view, no texts may overlap, and no offered action may be forbidden.
 * `PILEUS_PICTURES` names a folder for pictures of the pages.
 */
// @covers dashboard/components dashboard/styles dashboard/pages core/dashboard/abilities.ts
// @needs root networks images chromium

import { afterAll, beforeAll, expect, test } from 'vitest';
import { fillAwkwardBucket, fillAwkwardCloud } from '../../conformance/dashboard/awkward.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { layoutFaults } from '../../conformance/dashboard/layout-faults.ts';
import { forbiddenIn, offersOn, takeOffer } from '../../conformance/dashboard/offers.ts';
import { pages } from '../../conformance/dashboard/pages.ts';
import { fill } from '../../conformance/dashboard/population.ts';
import { TestCloud } from '../../support/cloud.ts';
import { Keystone } from '../../support/keystone.ts';
import { ProjectClient } from '../../support/project-client.ts';

const settings = `image: { guest: false }
compute: { hypervisor: fake, hosts: 2 }
cloud: { workers: 1 }
`;
const password = 'a long tour of every page';
const widths = [390, 820, 1280];
const timeout = 1_800_000;

type Role = 'reader' | 'member' | 'admin';

let cloud: TestCloud;
let person: DashboardUser;
let paths: readonly string[];

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-tour', settings);
  const client = new ProjectClient(cloud);
  const own = await fill(cloud, client);
  const awkward = [...(await fillAwkwardBucket(cloud)), ...(await fillAwkwardCloud(client))];
  // The lists come last, since their actions delete what the other pages show.
  paths = [...own, ...awkward, 'access/applications', 'access/key-pairs', ...pages];
  const { me } = await client.call<{ me: { project: { id: string; name: string } } }>(
    'GET',
    '/control/v1/me',
  );
  // Nova answers 403 also when a quota is used up, and the tour creates many servers.
  const quota_set = { instances: -1, cores: -1 };
  await client.call('PUT', `/compute/v2.1/os-quota-sets/${me.project.id}`, { quota_set });
  const keystone = await Keystone.open(cloud.info);
  for (const role of ['reader', 'member'])
    await keystone.createS3Key({ project: me.project.name, name: role, password, role });
  person = await DashboardUser.before(cloud);
}, timeout);

afterAll(async () => {
  await person?.close();
  await cloud?.remove();
});

async function logIn(role: Role): Promise<void> {
  await person.page.goto('about:blank');
  await (role === 'admin' ? person.logIn() : person.logIn(role, password));
}

test('only the reader lacks abilities, and lacks all', async () => {
  const deniedTo = async (role: Role) => {
    await logIn(role);
    const headers = await person.sessionHeaders();
    return (await (await person.page.request.get(`${person.home}session`, { headers })).json())
      .denied;
  };
  expect(await deniedTo('member')).toEqual([]);
  expect((await deniedTo('reader')).join(' ')).toBe(
    'buckets volumes servers server-logs images stacks networks balancers secrets alarms budgets operations',
  );
});

test.each<Role>(['admin', 'member', 'reader'])(
  'every page loads and fits three widths for the %s',
  { timeout },
  async (role) => {
    const { page } = person;
    const folder = process.env.PILEUS_PICTURES;
    await logIn(role);
    for (const [at, path] of paths.entries()) {
      const forbidden = await forbiddenIn(person, () => person.show(path));
      expect.soft(forbidden, `/${path}`).toEqual([]);
      for (const width of widths) {
        await person.resize(width);
        expect.soft(await layoutFaults(page), `/${path} at ${width} px`).toEqual([]);
        const name = `${role}-${at}-${path.split(/\W/)[0]}-${width}.png`;
        if (folder && role !== 'member')
          await page.screenshot({ path: `${folder}/${name}`, fullPage: true });
      }
    }
  },
);

/** Takes each action once for each kind of page, and expects that none is forbidden. */
async function takeOffers(tried: Set<string>, isWanted: (label: string) => boolean) {
  for (const path of paths.filter((one) => !one.endsWith('?new'))) {
    const kind = path.replace(/\/[^?]+/, path.startsWith('access') ? '$&' : '/*');
    await person.show(path);
    for (const label of (await offersOn(person)).filter(isWanted)) {
      if (tried.has(`${kind}: ${label}`)) continue;
      tried.add(`${kind}: ${label}`);
      const forbidden = await forbiddenIn(person, () => takeOffer(person, label));
      expect.soft(forbidden, `/${path}: ${label}`).toEqual([]);
      // Leaving the page closes its dialogs.
      await person.show(path === 'account' ? 'activity' : 'account');
      await person.show(path);
    }
  }
}

const isDeletion = (label: string) => /^(Delete|Release|Remove)/.test(label);

test('a reader is offered nothing that is forbidden', { timeout }, async () => {
  const tried = new Set<string>();
  await logIn('reader');
  await takeOffers(tried, () => true);
  expect([...tried]).toEqual(
    expect.arrayContaining(['buckets/*: Download', 'access: Create access key']),
  );
});

test('nor is a member or an administrator', { timeout }, async () => {
  const tried = new Set<string>();
  await logIn('member');
  await takeOffers(tried, (label) => !isDeletion(label));
  await logIn('admin');
  // These changes would lock the tour out, or take its disks.
  const vital = /\/api\/(identity|control\/v1\/(?!buckets))/;
  await person.page.route(vital, (route) =>
    route.request().method() === 'GET' ? route.continue() : route.fulfill({ status: 409 }),
  );
  await takeOffers(tried, (label) => !isDeletion(label));
  await person.page.unrouteAll({ behavior: 'wait' });
  await logIn('member');
  await takeOffers(tried, isDeletion);
  expect([...tried]).toEqual(
    expect.arrayContaining(['buckets/*: Rename', 'volumes: Delete', 'flavors: Create flavor']),
  );
});
