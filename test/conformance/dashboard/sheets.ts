/** Contact sheets of every page. States that are slow to create use intercepted responses. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type BrowserContext, chromium, type Page, type Route } from 'playwright-core';
import type { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';
import { pages } from './pages.ts';
import { fill, interceptLists, withAwkwardNames, withManyItems } from './population.ts';

interface View {
  readonly name: string;
  readonly width: 1280 | 390;
  readonly scheme: 'light' | 'dark';
  readonly language: 'en' | 'de' | 'ar';
  readonly answers?: (route: Route) => Promise<void>;
  /** Whether the picture is taken while the page is still loading. */
  readonly isWaiting?: boolean;
}

const view = (
  name: string,
  [width, scheme, language]: readonly [View['width'], View['scheme'], View['language']],
  more: Pick<View, 'answers' | 'isWaiting'> = {},
): View => ({ name, width, scheme, language, ...more });

const failing = (route: Route) => {
  const message = 'The database cannot be reached.';
  const json = { error: { code: 500, title: 'Internal Server Error', message } };
  const headers = { 'X-Openstack-Request-Id': 'req-6b9c2f1e-3c1d-4f7e-9a52-0d7b1f0c8e11' };
  return route.fulfill({ status: 500, headers, json });
};

const slowMs = 3_000;

const slow = async (route: Route) => {
  await new Promise((resolve) => setTimeout(resolve, slowMs));
  // This fails if the browser has already left the page.
  await route.continue().catch(() => undefined);
};

const emptyViews: readonly View[] = [
  view('empty', [1280, 'light', 'en']),
  view('empty-narrow', [390, 'dark', 'de']),
];

const views: readonly View[] = [
  view('one', [1280, 'light', 'en']),
  view('one-dark', [1280, 'dark', 'de']),
  view('one-arabic', [1280, 'light', 'ar']),
  view('one-narrow', [390, 'light', 'ar']),
  view('many', [1280, 'light', 'en'], { answers: interceptLists(withManyItems) }),
  view('many-narrow', [390, 'dark', 'en'], { answers: interceptLists(withManyItems) }),
  view('names', [1280, 'dark', 'en'], { answers: interceptLists(withAwkwardNames) }),
  view('names-arabic', [1280, 'light', 'ar'], { answers: interceptLists(withAwkwardNames) }),
  view('names-narrow', [390, 'light', 'de'], { answers: interceptLists(withAwkwardNames) }),
  view('failing', [1280, 'light', 'en'], { answers: failing }),
  view('failing-narrow', [390, 'dark', 'ar'], { answers: failing }),
  view('slow', [1280, 'light', 'de'], { answers: slow, isWaiting: true }),
];

const heightMax = 1_000;

interface Picture {
  readonly title: string;
  readonly png: Buffer;
}

/** Resolves when the page has had no pending request for a while. */
async function quiet(page: Page, awaited: ReadonlySet<unknown>): Promise<void> {
  const isStill = async () => awaited.size === 0 && (await page.locator('.waiting').count()) === 0;
  for (let still = 0; still < 4; still = (await isStill()) ? still + 1 : 0)
    await page.waitForTimeout(60);
}

async function picturesOf(page: Page, one: View, paths: readonly string[]): Promise<Picture[]> {
  const awaited = new Set<unknown>();
  page.on('request', (request) => awaited.add(request));
  // Requests of a page that was left may never report their end.
  page.on('domcontentloaded', () => awaited.clear());
  for (const end of ['requestfinished', 'requestfailed'] as const)
    page.on(end as 'requestfinished', (request) => awaited.delete(request));
  await page.setViewportSize({ width: one.width, height: 800 });
  await page.emulateMedia({ colorScheme: one.scheme });
  await page.evaluate(`localStorage.setItem('language', '${one.language}')`);
  await page.reload();
  await page.locator('.bar').waitFor();
  if (one.answers !== undefined) await page.route('**/api/**', one.answers);
  const pictures: Picture[] = [];
  for (const path of paths) {
    // Starts from an unrelated page, so that no state carries over.
    if (one.answers === undefined) await show(page, path);
    else await page.goto(`${new URL(page.url()).origin}/${path}`);
    await page.locator('main').waitFor();
    await (one.isWaiting === true ? page.waitForTimeout(slowMs / 2) : quiet(page, awaited));
    const length = await page.evaluate<number>('document.documentElement.scrollHeight');
    const height = Math.min(Math.max(length, 800), heightMax);
    const png = await page.screenshot({
      fullPage: true,
      animations: 'disabled',
      clip: { x: 0, y: 0, width: one.width, height },
    });
    const width = await page.evaluate<number>('document.documentElement.scrollWidth');
    const tooWide = width > one.width ? ` — ${width} px wide` : '';
    if (tooWide !== '') console.log(`${one.name} /${path}${tooWide}`);
    pictures.push({ title: `/${path} ${length} px${tooWide}`, png });
  }
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  return pictures;
}

const show = (page: Page, path: string): Promise<unknown> =>
  page.evaluate(
    `history.pushState(null, '', '/${path}'); dispatchEvent(new PopStateEvent('popstate'))`,
  );

/** Arranges as many pictures side by side as stay readable. */
async function saveSheets(
  context: BrowserContext,
  one: View,
  all: readonly Picture[],
  folder: string,
) {
  const [columns, rows] = one.width === 390 ? [7, 2] : [3, 3];
  const sheet = await context.newPage();
  await sheet.setViewportSize({ width: columns * (one.width + 16), height: 800 });
  for (let at = 0; at < all.length; at += columns * rows) {
    const figures = all
      .slice(at, at + columns * rows)
      .map(
        ({ title, png }) =>
          `<figure><figcaption>${title}</figcaption><img src="data:image/png;base64,${png.toString('base64')}"></figure>`,
      );
    await sheet.setContent(
      `<style>body{margin:0;display:grid;grid-template-columns:repeat(${columns},auto);justify-content:start;background:#888;font:20px sans-serif}
      figure{margin:8px}img{display:block}</style>${figures.join('')}`,
    );
    const path = join(folder, `${one.name}-${1 + at / (columns * rows)}.png`);
    await sheet.screenshot({ path, fullPage: true });
    console.log(path);
  }
  await sheet.close();
}

export async function takePictures(
  cloud: TestCloud,
  folder: string,
  selected: readonly string[],
): Promise<void> {
  const isSelected = ({ name }: View) => selected.length === 0 || selected.includes(name);

  const args = [
    '--no-sandbox',
    '--disable-gpu',
    '--font-render-hinting=none',
    '--disable-lcd-text',
  ];
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args });
  try {
    const context = await browser.newContext();
    const page = await context.newPage();
    page.setDefaultTimeout(300_000);
    await page.goto(cloud.info.endpoints.dashboard);
    await page.getByLabel('User name').fill(cloud.info.admin.username);
    await page.getByLabel('Password').fill(cloud.info.admin.password);
    await page.keyboard.press('Enter');
    await page.locator('.bar').waitFor();
    mkdirSync(folder, { recursive: true });
    const take = async (some: readonly View[], paths: readonly string[]) => {
      for (const one of some.filter(isSelected))
        await saveSheets(context, one, await picturesOf(page, one, paths), folder);
    };
    await take(emptyViews, pages);
    if (!views.some(isSelected)) return;
    const own = await fill(cloud, new ProjectClient(cloud));
    await take(views, [...pages, ...own]);
  } finally {
    await browser.close();
  }
}
