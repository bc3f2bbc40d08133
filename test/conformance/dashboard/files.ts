/** What is done with files beside sending them: versions, links, large ones, rules, and what was deleted. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Request } from 'playwright-core';
import { expect } from 'vitest';
import type { TestCloud } from '../../support/cloud.ts';
import type { Person } from './person.ts';

/** Names that an address, a page or a shell would read otherwise. */
const names = ['größe 100%.txt', '<b>.html', 'plain.bin'];

export async function keepFiles(person: Person): Promise<void> {
  const { page } = person;
  await person.link('Buckets').click();
  await page.getByLabel('Create bucket').fill('Fotos & mehr');
  await page.keyboard.press('Enter');
  await person.link('Fotos & mehr').click();
  const files = names.map((name, at) => ({
    name,
    mimeType: 'text/html',
    buffer: Buffer.alloc(100_000 + at, name),
  }));
  await page.getByLabel('Drop files here').setInputFiles(files);
  for (const { name, buffer } of files) {
    await person.button(`Download ${name}`).waitFor();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      person.button(`Download ${name}`).click(),
    ]);
    expect(readFileSync(await download.path()).equals(buffer), name).toBe(true);
  }
  await readOlder(person, String(files[1]?.buffer));
  await comeBack(person);
  await goByThemselves(person);
}

/** What a file was is kept, and shown as text whatever it says that it is. */
async function readOlder(person: Person, first: string): Promise<void> {
  const { page } = person;
  await Promise.all([
    page.waitForResponse((answer) => answer.request().method() === 'POST' && answer.ok()),
    page.getByLabel('Versioning').check(),
  ]);
  await page.getByLabel('Drop files here').setInputFiles({
    name: '<b>.html',
    mimeType: 'text/html',
    buffer: Buffer.from('<b>second</b>'),
  });
  await page.getByRole('row', { name: /html/ }).getByText('13 B').waitFor();
  await person.link('<b>.html').click();
  const details = page.getByRole('dialog');
  await details.getByText('<b>second</b>').waitFor();
  await details.getByRole('button', { name: 'For an hour' }).click();
  const link = String(await details.getByText('temp_url_sig').textContent());
  expect(await (await fetch(link)).text()).toBe('<b>second</b>');
  expect(await person.broken()).toEqual([]);
  await details.getByRole('button', { name: /^Restore/ }).click();
  await details.getByText('<b>.html<b>.html').waitFor();
  expect(await (await fetch(link)).text()).toBe(first);
  await person.button('Close').click();
}

async function comeBack(person: Person): Promise<void> {
  const { page } = person;
  await person.button('Delete plain.bin').click();
  await person.button('Undo').waitFor();
  // Leaving the page does not call it off.
  await page.evaluate("dispatchEvent(new Event('pagehide'))");
  await page.getByText('Recently deleted: 1').click();
  await person.button('Restore plain.bin').click();
  await person.link('plain.bin').waitFor();
}

async function goByThemselves(person: Person): Promise<void> {
  const { page } = person;
  await person.link('Settings').click();
  await person.button('Add rule').click();
  await page.getByText('Expire current versions after 30 days').waitFor();
  await page.getByText('Public read', { exact: true }).click();
  const [set] = await Promise.all([
    page.waitForRequest((request) => request.method() === 'POST'),
    person.button('Save').click(),
  ]);
  expect(set.headers()['x-container-read']).toBe('.r:*');
  expect(await person.broken()).toEqual([]);
  await person.button('Delete Expire current versions after 30 days').click();
  await page.getByText('Expire current versions after 30 days').waitFor({ state: 'detached' });
  await person.button('Close').click();
}

/** A folder is dropped as a whole, into a container whose bytes lie where somebody chose. */
export async function dropFolder(person: Person, folder: string): Promise<void> {
  const { page } = person;
  mkdirSync(join(folder, 'deep', 'deeper'), { recursive: true });
  writeFileSync(join(folder, 'top.txt'), 'top');
  writeFileSync(join(folder, 'deep', 'deeper', 'ünten.txt'), 'below');
  await person.link('Buckets').first().click();
  await page.getByLabel('Create bucket').fill('dropped');
  await page.getByLabel('Storage policy').selectOption('silver');
  await page.keyboard.press('Enter');
  await person.link('dropped').click();
  const target = await page.locator('.drop').boundingBox();
  const session = await page.context().newCDPSession(page);
  const at = { x: (target?.x ?? 0) + 20, y: (target?.y ?? 0) + 20 };
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
    const data = { items: [], files: [folder], dragOperationsMask: 1 };
    await session.send('Input.dispatchDragEvent', { type, ...at, data });
  }
  for (const name of [basename(folder), 'deep', 'deeper']) await person.link(`${name}/`).click();
  await person.link('ünten.txt').waitFor();
  await person.link('Settings').click();
  await page.getByText('Storage policy: silver').waitFor();
  await person.button('Close').click();
}

/** A large file goes on after a break, and does not send again what is there. What nobody goes on with can be deleted. */
export async function sendLarge(person: Person, cloud: TestCloud): Promise<void> {
  const { page } = person;
  const large = join(cloud.data, '..', 'large.iso');
  writeFileSync(large, Buffer.alloc(20 * 1024 * 1024, 'large'));
  const sent: string[] = [];
  const note = (request: Request) => {
    if (request.method() === 'PUT' && request.url().includes('_segments/'))
      sent.push(request.url().slice(-8));
  };
  page.on('request', note);
  await page.route('**/00000001', (route) => route.abort('connectionreset'), { times: 1 });
  const send = () => page.getByLabel('Drop files here').setInputFiles(large);
  await send();
  await page.getByRole('row', { name: /large/ }).getByText('20 MiB').waitFor();
  expect(sent).toEqual(['00000000', '00000001', '00000001', '00000002']);
  await Promise.all([
    page.waitForResponse((answer) => answer.url().endsWith('multipart-manifest=put')),
    send(),
  ]);
  await page.getByText('large.iso: ').waitFor({ state: 'detached' });
  expect(sent).toHaveLength(4);
  page.off('request', note);
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('ERR_CONNECTION_RESET')]);
}
