/** Dashboard steps that store, reveal and delete a secret, and check price estimates. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { DashboardUser } from './dashboard-user.ts';

export async function exerciseSecret(person: DashboardUser): Promise<void> {
  const { page } = person;
  const text = 'correct horse <b>battery</b>';
  await person.link('Home').click();
  await person.link('Create secret').click();
  await page.getByLabel('Name', { exact: true }).fill('database');
  await page.getByLabel('Payload', { exact: true }).fill(text);
  await page.getByText('Equivalent command').click();
  await page.getByText('POST /key-manager/v1/secrets').waitFor();
  await person.button('Create secret').click();
  await page.getByRole('row', { name: /^database passphrase/ }).waitFor();

  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: 'Search' }).fill('DATAB');
  await page.getByRole('option', { name: 'database secret' }).click();
  const dialog = page.getByRole('dialog', { name: 'database' });
  await dialog.getByText('Created').waitFor();
  expect(await dialog.textContent()).not.toContain(text);
  await person.button('Show payload').click();
  await dialog.getByText(text).waitFor();
  expect(await person.accessibilityViolations()).toEqual([]);
  await person.button('Close').click();
  expect(await page.getByText(text).count()).toBe(0);

  await person.button('Delete database').click();
  await page.evaluate("dispatchEvent(new Event('pagehide'))");
  await person.button('Undo').waitFor({ state: 'detached' });
  await page.getByText('No secrets yet').waitFor();
}

/** Requires a server with the label `team: red`. */
export async function setPrices(person: DashboardUser): Promise<void> {
  const { page } = person;
  await person.link('Costs').click();
  await person.link('Set prices').click();
  await person.submit({ vCPUs: '0.01', Volumes: '' });
  await page.getByRole('heading', { name: 'By server' }).waitFor();
  await person.button('Bill admin').click();
  const draft = await person.download(person.button('PDF'));
  expect(readFileSync(draft, 'latin1')).toMatch(/^%PDF/);
  await person.button('Cancel').click();
  await person.link('Set prices').click();
  expect(await person.field('vCPUs').inputValue()).toBe('0.01');
  expect(await person.field('Volumes').inputValue()).toBe('');
  await person.button('Cancel').click();
  await page.getByRole('columnheader', { name: 'Total' }).waitFor();
  await page.getByRole('cell', { name: /^€/ }).first().waitFor();
  await person.button('Create budget').click();
  await person.submit({ Name: 'Tests', 'Monthly amount': '40' });
  await page.getByRole('row', { name: /^Tests .* of €40\.00/ }).waitFor();
  for (const section of ['Costs', 'Usage']) {
    await person.link(section).click();
    expect(await page.getByLabel('Label').inputValue()).toBe('team');
    // The cost so far may be zero.
    await page.getByRole('row', { name: /^red\b/ }).waitFor();
  }
  expect(await person.accessibilityViolations()).toEqual([]);
  // The shortcut `n` creates a resource on any page.
  await person.link('Servers').click();
  await person.link('Create server').waitFor();
  await page.keyboard.press('n');
  await page.getByText(/^€.* per hour, €.* per month$/).waitFor();
  await person.button('Close').click();
}
