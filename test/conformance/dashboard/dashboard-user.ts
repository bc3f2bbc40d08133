/** Drives the dashboard by mouse or keyboard, and counts clicks and fields. */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Browser, chromium, type Locator, type Page, type Request } from 'playwright-core';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import type { TestCloud } from '../../support/cloud.ts';

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core'), 'utf8');
const tabsMax = 200;

export interface Effort {
  readonly clicks: number;
  readonly fields: number;
}

/** Runs in the page. Counts Tab presses from the focus to the target, negative for Shift+Tab. */
const stepsTo = new Function(
  'target',
  `
  const within = [...document.querySelectorAll('dialog:modal')].at(-1) ?? document;
  const isStop = (one) =>
    one.tabIndex >= 0 && !one.disabled && one.checkVisibility() && (one.type !== 'radio' || one.checked);
  const stops = [...within.querySelectorAll('a, button, input, select, textarea, summary, [tabindex]')]
    .filter((one) => one === document.activeElement || isStop(one));
  const from = stops.indexOf(document.activeElement);
  return from < 0 ? 0 : stops.indexOf(target) - from;`,
) as (target: unknown) => number;

export class DashboardUser {
  readonly page: Page;
  /** Console errors and requests to other origins. */
  readonly faults: string[] = [];
  private readonly browser: Browser;
  private readonly cloud: Pick<TestCloud, 'info'>;
  private effort = { clicks: 0, fields: 0 };
  private byKeys = false;
  private readonly awaited = new Set<Request>();

  private constructor(browser: Browser, page: Page, cloud: Pick<TestCloud, 'info'>) {
    this.browser = browser;
    this.page = page;
    this.cloud = cloud;
    page.setDefaultTimeout(120_000);
    page.on('pageerror', ({ message }) => this.faults.push(message));
    page.on('console', (message) => {
      // Other tests change this machine's addresses, and the page then retries.
      if (message.type() === 'error' && !message.text().includes('ERR_NETWORK_CHANGED'))
        this.faults.push(`${message.text()} ${message.location().url}`);
    });
    page.on('request', (request) => {
      const { origin } = new URL(request.url());
      if (origin !== new URL(this.home).origin) this.faults.push(`asked ${request.url()}`);
      this.awaited.add(request);
    });
    // Requests of a page that was left may never report their end.
    page.on('domcontentloaded', () => this.awaited.clear());
    for (const end of ['requestfinished', 'requestfailed'] as const)
      page.on(end as 'requestfinished', (request) => this.awaited.delete(request));
  }

  static async before(cloud: Pick<TestCloud, 'info'>): Promise<DashboardUser> {
    const browser = await chromium.launch({
      executablePath: '/usr/bin/chromium',
      args: ['--no-sandbox', '--disable-gpu', '--font-render-hinting=none', '--disable-lcd-text'],
      // Without this the browser cannot read a folder with non-ASCII names.
      env: { ...process.env, LC_ALL: 'C.UTF-8' },
    });
    // Animations are rendered on the CPU here.
    const context = await browser.newContext({ reducedMotion: 'reduce' });
    return new DashboardUser(browser, await context.newPage(), cloud);
  }

  get home(): string {
    return this.cloud.info.endpoints.dashboard;
  }

  async logIn(username = this.cloud.info.admin.username, password?: string): Promise<void> {
    await this.page.context().clearCookies();
    await this.page.goto(this.home);
    await this.page.getByLabel('User name').fill(username);
    await this.page.getByLabel('Password').fill(password ?? this.cloud.info.admin.password);
    await this.page.keyboard.press('Enter');
    await this.link('Home').waitFor();
  }

  /** For a request of the test's own, with the session of the page. */
  async sessionHeaders(): Promise<Record<string, string>> {
    const key = await this.page.evaluate<string>("localStorage.getItem('session-key')");
    return { 'X-Pileus-Dashboard': 'idle', 'X-Pileus-Session-Key': key };
  }

  button(name: string | RegExp): Locator {
    return this.page.getByRole('button', { name, exact: typeof name === 'string' });
  }

  nav(name: string): Locator {
    return this.page.getByRole('navigation').getByRole('link', { name, exact: true });
  }

  field(label: string): Locator {
    return this.page.getByLabel(label, { exact: true });
  }

  /** The table row that has this header. */
  row(name: string | RegExp): Locator {
    return this.page
      .getByRole('row')
      .filter({ has: this.page.getByRole('rowheader', { name, exact: true }) });
  }

  /** Fills in and submits the top dialog. Waits until it closes or shows the error `refusal`. */
  async submit(
    fields: Readonly<Record<string, string>> = {},
    refusal?: string | RegExp,
  ): Promise<void> {
    const id = await this.page
      .locator('dialog[open]:has(form)')
      .last()
      .getAttribute('aria-labelledby');
    const dialog = this.page.locator(`dialog[aria-labelledby="${id}"]`);
    for (const [label, text] of Object.entries(fields))
      await dialog.getByLabel(label, { exact: true }).fill(text);
    await dialog.locator('[type=submit]').click();
    if (refusal === undefined) await dialog.waitFor({ state: 'detached' });
    else await dialog.getByRole('alert').getByText(refusal).waitFor();
  }

  async rowAction(name: string | RegExp, action: string): Promise<void> {
    const label = 'Actions for ';
    await this.button(
      typeof name === 'string' ? label + name : RegExp(label + name.source),
    ).click();
    await this.page
      .locator(':popover-open')
      .getByRole('button', { name: action, exact: true })
      .click();
  }

  upload(files: Parameters<Locator['setInputFiles']>[0]): Promise<void> {
    return this.page.locator('main input[type=file]').first().setInputFiles(files);
  }

  async download(trigger: Locator): Promise<string> {
    const [download] = await Promise.all([this.page.waitForEvent('download'), trigger.click()]);
    return download.path();
  }

  /** From the next page on, the undo delay of 9 s does not run out, however slow the test is. */
  async holdUndo(): Promise<void> {
    await this.page.addInitScript(`{
      const set = setTimeout;
      globalThis.setTimeout = (run, ms, ...args) => set(run, ms === 9000 ? 3600000 : ms, ...args);
    }`);
  }

  /** Ends the undo delay, as closing the page does. */
  async skipUndo(): Promise<void> {
    await this.button('Undo').waitFor();
    await this.page.evaluate("dispatchEvent(new Event('pagehide'))");
    await this.button('Undo').waitFor({ state: 'detached' });
  }

  async logOut(): Promise<void> {
    await this.button(/^Logged in as/).click();
    await this.button('Log out').click();
    await this.field('User name').waitFor();
  }

  link(name: string): Locator {
    return this.page.getByRole('link', { name, exact: true });
  }

  /** Navigates within the application, without a reload. */
  async show(path: string): Promise<void> {
    await this.page.evaluate(
      `history.pushState(null, '', '/${path}'); dispatchEvent(new PopStateEvent('popstate'))`,
    );
    await this.settled();
  }

  /** The page learns of its new width with the next frame, and its tables with the one after. */
  async resize(width: number): Promise<void> {
    await this.page.setViewportSize({ width, height: 800 });
    for (let frames = 0; frames < 2; frames++)
      await this.page.evaluate(
        'new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))',
      );
  }

  /** Waits until no request is pending. */
  async settled(): Promise<void> {
    for (let quiet = 0; quiet < 3; quiet = this.awaited.size === 0 ? quiet + 1 : 0)
      await this.page.evaluate('new Promise((resolve) => setTimeout(resolve, 50))');
  }

  /** Counts the clicks and fields that `work` takes, starting from Home. */
  async effortOf(
    work: () => Promise<void>,
    { byKeys }: { readonly byKeys: boolean },
  ): Promise<Effort> {
    await this.page.getByRole('link', { name: 'Pileus' }).click();
    this.effort = { clicks: 0, fields: 0 };
    this.byKeys = byKeys;
    await work();
    return this.effort;
  }

  /** By keyboard, this tabs to the target and presses Enter. */
  async click(target: Locator): Promise<void> {
    this.effort.clicks++;
    if (!this.byKeys) return target.click();
    await this.reach(target);
    await this.page.keyboard.press('Enter');
  }

  async fill(target: Locator, text: string): Promise<void> {
    this.effort.fields++;
    if (!this.byKeys) return target.fill(text);
    await this.reach(target);
    await this.page.keyboard.press('Control+a');
    await this.page.keyboard.type(text);
  }

  /** Selects a radio button. By keyboard, Tab reaches the checked one and arrows the others. */
  async choose(option: Locator): Promise<void> {
    this.effort.clicks++;
    if (!this.byKeys) return option.check();
    const name = await option.getAttribute('name');
    await this.reach(this.page.locator(`input[name="${name}"]:checked`));
    while (!(await option.isChecked())) await this.page.keyboard.press('ArrowDown');
  }

  private async reach(target: Locator): Promise<void> {
    await target.waitFor();
    // A disabled control cannot get the focus.
    await until(async () => expect(await target.isEnabled()).toBe(true));
    const focused = target.and(this.page.locator(':focus'));
    // Presses most keys in a batch, because checking after each one is slow.
    const steps = await target.evaluate(stepsTo);
    for (let step = 0; step < Math.abs(steps); step++)
      await this.page.keyboard.press(steps < 0 ? 'Shift+Tab' : 'Tab');
    for (let tabs = 0; (await focused.count()) === 0; tabs++) {
      if (tabs === tabsMax) throw new Error(`no way leads to ${target}`);
      await this.page.keyboard.press('Tab');
    }
  }

  async accessibilityViolations(rules?: readonly string[]): Promise<string[]> {
    await this.page.evaluate('for (const one of document.getAnimations()) one.finish()');
    if (!(await this.page.evaluate("'axe' in globalThis"))) await this.page.evaluate(axe);
    return this.page.evaluate(async (only) => {
      const { axe } = globalThis as unknown as {
        axe: {
          run(
            options: object,
          ): Promise<{ violations: { id: string; nodes: { html: string }[] }[] }>;
        };
      };
      // Otherwise axe also builds a selector for each element that passes.
      const options = { resultTypes: ['violations'], ...(only && { runOnly: only }) };
      const { violations } = await axe.run(options);
      return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(' ')}`);
    }, rules);
  }

  /** Anonymous and shared memory of all processes of the browser. */
  async memoryBytes(): Promise<number> {
    const session = await this.browser.newBrowserCDPSession();
    const { processInfo } = await session.send('SystemInfo.getProcessInfo');
    await session.detach();
    return processInfo
      .flatMap(({ id }) => [
        ...readFileSync(`/proc/${id}/status`, 'utf8').matchAll(/Rss(?:Anon|Shmem):\s+(\d+)/g),
      ])
      .reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
  }

  async close(): Promise<void> {
    await this.browser.close();
  }
}
