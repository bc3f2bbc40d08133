/** The dashboard of a cloud that was started with `--only storage`. */
import { expect, onTestFinished, test } from 'vitest';
import { TestCloud } from '../support/cloud.ts';
import { Person } from './dashboard/person.ts';

test('it has the pages of storage alone, and none of them asks another service', async () => {
  const cloud = await TestCloud.start('dashboard-storage', '{}', ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const person = await Person.before(cloud);
  onTestFinished(() => person.close());
  const { page } = person;
  const asked = new Set<string | undefined>();
  page.on('request', (request) => asked.add(/\/api\/([a-z-]+)/.exec(request.url())?.[1]));
  await person.logIn();
  await person.link('Create a bucket').waitFor();

  const links = await page.locator('nav a').all();
  const paths = await Promise.all(links.map((link) => link.getAttribute('href')));
  expect(paths.join(' ')).toBe(
    '/ /volumes /buckets /access /secrets /activity /health /projects /audit',
  );

  await person.show('volumes?new');
  await page.locator('main form input').first().fill('first');
  await page.keyboard.press('Enter');
  await page.getByRole('article', { name: 'first' }).waitFor();
  await person.show('people');
  await page
    .getByRole('button', { name: /quotas/i })
    .first()
    .click();
  expect(await page.getByRole('dialog').getByRole('spinbutton').first().inputValue()).not.toBe('');
  expect(await page.getByRole('dialog').getByRole('spinbutton').count()).toBe(2);
  await page.getByRole('dialog').locator('button.main').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });

  // A bookmark of a page that is not there leads home.
  for (const path of [...paths, '/servers']) {
    await person.show(path?.slice(1) ?? '');
    expect(await page.locator('main .problem').allTextContents(), `${path}`).toEqual([]);
  }
  await page.keyboard.press('Control+k');
  await page.keyboard.type('server');
  await person.settled();
  expect(await page.getByRole('dialog').getByRole('option').count()).toBe(0);
  expect(person.faults).toEqual([]);
  const services = ['control', 'identity', 'key-manager', 'object-store', 'volume'];
  expect([...asked].filter(Boolean).toSorted()).toEqual(services);
});
