/** Checks accessibility and layout of every page, light and dark, wide and narrow. */

import { expect } from 'vitest';
import type { DashboardUser } from './dashboard-user.ts';
import { layoutFaults } from './layout-faults.ts';
import { pages } from './pages.ts';

export async function checkAllPages(person: DashboardUser): Promise<void> {
  await person.page.goto(`${person.home}servers?new`);
  for (const path of pages) {
    await person.show(path);
    await person.page.getByRole('heading').first().waitFor();
    await checkPage(person, path);
  }
}

/** Checks the page as it is now. Also saves pictures of it, if `PILEUS_PICTURES` names a folder. */
export async function checkPage(person: DashboardUser, name: string): Promise<void> {
  const { page } = person;
  const folder = process.env.PILEUS_PICTURES;
  const save = (view: string) =>
    folder &&
    page.screenshot({ path: `${folder}/${encodeURIComponent(name)}-${view}.png`, fullPage: true });
  expect.soft([name, ...(await person.accessibilityViolations())]).toEqual([name]);
  expect.soft([name, ...(await layoutFaults(page))]).toEqual([name]);
  await save('wide');
  await page.emulateMedia({ colorScheme: 'dark' });
  expect
    .soft([name, ...(await person.accessibilityViolations(['color-contrast']))])
    .toEqual([name]);
  await person.resize(390);
  expect.soft([name, ...(await layoutFaults(page))]).toEqual([name]);
  await save('narrow');
  await page.emulateMedia({ colorScheme: 'light' });
  await person.resize(1280);
}
