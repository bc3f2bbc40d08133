/** The everyday use of the bucket browser. `dashboard-storage.test.ts` has the rest. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Request } from 'playwright-core';
import { expect } from 'vitest';
import { fetch } from '#common/testing/http';
import { checkPage } from './check-pages.ts';
import type { DashboardUser } from './dashboard-user.ts';

/** Opens an object of the current folder, and leaves its dialog open. */
export async function shareLinkOf(person: DashboardUser, name: string): Promise<string> {
  await person.link(name).click();
  await person.button('For an hour').click();
  return person.page.getByText('temp_url_sig').textContent().then(String);
}

/** On a bucket's Access tab, with two links. Each function returns the status of one. */
export async function endOneLink(person: DashboardUser, links: (() => Promise<number>)[]) {
  const tab = person.page.url();
  await person.show('access/all');
  await person.page.getByText('Share link').first().waitFor();
  await checkPage(person, 'credentials of the project');
  await person.page.goto(tab);
  await person
    .button(/^End link/)
    .last()
    .click();
  await person.submit();
  expect((await Promise.all(links.map((status) => status()))).sort()).toEqual([200, 401]);
}

export async function useVersions(person: DashboardUser): Promise<void> {
  const { page } = person;
  const name = '<b> größe 100%.html';
  const upload = (text: string) =>
    person.upload({ name, mimeType: 'text/html', buffer: Buffer.from(text) });
  await person.show('buckets?new');
  await person.submit({ Name: 'My Photos' }, 'Invalid bucket name');
  await person.submit({ Name: 'box' }, 'box already exists');
  await person.field('Versioning').check();
  await person.field('Storage policy').selectOption('silver');
  await person.submit({ Name: 'photos' });
  await person.link('photos').click();
  await upload('<b>first</b>');
  expect(readFileSync(await person.download(person.button(`Download ${name}`)), 'utf8')).toBe(
    '<b>first</b>',
  );
  await upload('<b>second</b>');
  await person.button('Replace').click();
  await person.row(name).getByText('13 B').waitFor();
  const link = await shareLinkOf(person, name);
  await page.getByText('<b>second</b>').waitFor();
  expect(await (await fetch(link)).text()).toBe('<b>second</b>');
  expect(await person.accessibilityViolations()).toEqual([]);
  await person.button(`Restore ${name}`).click();
  await page.getByText('<b>first</b>').waitFor();
  await person.button('Close').click();

  await person.button(`Delete ${name}`).click();
  await person.skipUndo();
  await person.link('Versions').click();
  await page
    .getByRole('row', { name: 'Delete marker' })
    .getByRole('button', { name: 'Restore' })
    .click();
  await page.getByText('Current', { exact: true }).waitFor();
  expect(await (await fetch(link)).text()).toBe('<b>first</b>');
  await person.link('Settings').click();
  await page.getByText('silver').waitFor();
  await person.link('Objects').click();
}

/** Only the part whose connection broke is sent twice, and a share link reads the result. */
export async function uploadMultipart(person: DashboardUser, file: string): Promise<void> {
  const { page } = person;
  const content = Buffer.alloc(17 * 1024 ** 2, 'large');
  writeFileSync(file, content);
  const parts: string[] = [];
  const note = (request: Request) =>
    parts.push(...new URL(request.url()).searchParams.getAll('partNumber'));
  page.on('request', note);
  await page.route(/partNumber=2$/, (route) => route.abort('connectionreset'), { times: 1 });
  await person.upload(file);
  const answer = await fetch(await shareLinkOf(person, basename(file)));
  expect(Buffer.from(await answer.arrayBuffer()).equals(content)).toBe(true);
  expect(parts).toEqual(['1', '2', '2', '3']);
  page.off('request', note);
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('ERR_CONNECTION_RESET')]);
  await person.button('Close').click();
}

export async function dropFolder(person: DashboardUser, folder: string): Promise<void> {
  mkdirSync(join(folder, 'deep'), { recursive: true });
  writeFileSync(join(folder, 'deep', 'ünten.txt'), 'below');
  const session = await person.page.context().newCDPSession(person.page);
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await session.send('Input.dispatchDragEvent', {
      type,
      x: 600,
      y: 400,
      data: { items: [], files: [folder], dragOperationsMask: 1 },
    });
  for (const name of [basename(folder), 'deep']) await person.link(`${name}/`).click();
  await person.link('ünten.txt').waitFor();
}
