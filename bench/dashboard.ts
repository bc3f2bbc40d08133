/**
 * Measures the dashboard in Chromium against a cloud with simulated guests: `node
 * bench/dashboard.ts [SERVERS]`. Main-thread times are CPU times. All others are wall-clock times,
 * which need an idle machine.
 */
import { readFileSync } from 'node:fs';
import { type CDPSession, chromium, type Page } from 'playwright-core';
import { WebSocket } from 'ws';
import { runOk, TestCloud } from '../test/support/cloud.ts';
import { ProjectClient } from '../test/support/project-client.ts';
import { renderTable } from './table.ts';

const count = Number(process.argv[2] ?? 500);

const settings = [
  'image: { guest: false }',
  'compute: { hypervisor: fake, instancesPerProject: -1, coresPerProject: -1, ramMibPerProject: -1 }',
].join('\n');

const tabs = 100;
const reloads = 200;

const kb = (bytes: number) => `${(bytes / 1024).toFixed(1)} KB`;
const mb = (bytes: number) => `${(bytes / 1024 ** 2).toFixed(1)} MB`;
const ms = (seconds: number) => `${Math.round(seconds * 1000)} ms`;

class Meter {
  private readonly session: CDPSession;
  private bytes = 0;

  private constructor(session: CDPSession) {
    this.session = session;
    session.on('Network.loadingFinished', ({ encodedDataLength }) => {
      this.bytes += encodedDataLength;
    });
  }

  static async of(page: Page): Promise<Meter> {
    const session = await page.context().newCDPSession(page);
    for (const domain of ['Network', 'HeapProfiler'] as const)
      await session.send(`${domain}.enable`);
    // Thread time, because wall-clock time would include other load on the machine.
    await session.send('Performance.enable', { timeDomain: 'threadTicks' });
    return new Meter(session);
  }

  /** Bytes transferred since the last call. */
  loaded(): number {
    const { bytes } = this;
    this.bytes = 0;
    return bytes;
  }

  async metric(name: 'TaskDuration' | 'JSHeapUsedSize'): Promise<number> {
    const { metrics } = await this.session.send('Performance.getMetrics');
    return metrics.find((metric) => metric.name === name)?.value ?? 0;
  }

  async heap(): Promise<number> {
    await this.session.send('HeapProfiler.collectGarbage');
    return this.metric('JSHeapUsedSize');
  }
}

const residentOf = (pid: number): number =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;

interface Servers {
  readonly servers: readonly { readonly id: string; readonly image: { readonly id: string } }[];
}

async function measure(cloud: TestCloud, page: Page): Promise<string[][]> {
  const { endpoints, admin, pid } = cloud.info;
  const client = new ProjectClient(cloud);
  // The first request builds the dashboard's bundle.
  await (await fetch(endpoints.dashboard)).text();
  const meter = await Meter.of(page);
  const lines: string[][] = [];
  const add = (what: string, must: string, aim: string, measured: string) =>
    lines.push([what, measured, must, aim]);

  await page.goto(endpoints.dashboard);
  await page.getByLabel('User name').waitFor();
  add(
    'main thread until the login shows',
    '150 ms',
    '70 ms',
    ms(await meter.metric('TaskDuration')),
  );
  await page.getByLabel('User name').fill(admin.username);
  await page.getByLabel('Password').fill(admin.password);
  const begunMs = performance.now();
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'Create server' }).waitFor();
  // This includes API responses, which are small in an empty cloud.
  add('first load, with Home', '200 KB', '130 KB', kb(meter.loaded()));
  await page.getByRole('link', { name: 'Create server' }).click();
  await page.getByLabel('Name', { exact: true }).fill('first');
  await page.getByRole('button', { name: 'Create server' }).click();
  await page.getByRole('row', { name: /first/ }).getByText('Active').waitFor();
  add('login to a running server, no thinking', '', '', ms((performance.now() - begunMs) / 1000));

  meter.loaded();
  let largest = ['', 0] as readonly [string, number];
  for (const name of [
    'Volumes',
    'Networks',
    'Buckets',
    'Images',
    'Credentials',
    'Activity',
    'Machines',
  ]) {
    await page.getByRole('link', { name, exact: true }).click();
    await page.waitForLoadState('networkidle');
    const bytes = meter.loaded();
    if (bytes > largest[1]) largest = [name, bytes];
  }
  add(`largest later page (${largest[0]})`, '100 KB', '30 KB', kb(largest[1]));

  const [first] = (await client.call<Servers>('GET', '/compute/v2.1/servers/detail')).servers;
  if (first === undefined) throw new Error('The created server is missing from the listing');
  const created = {
    name: 'many',
    imageRef: first.image.id,
    flavorRef: '1',
    networks: 'none',
    min_count: count,
    max_count: count,
  };
  await client.call('POST', '/compute/v2.1/servers', { server: created });
  const building = async () =>
    (await client.call<Servers>('GET', '/compute/v2.1/servers?status=BUILD')).servers.length > 0;
  while (await building()) await new Promise((resolve) => setTimeout(resolve, 500));
  await page.goto(endpoints.dashboard);
  await page.getByRole('link', { name: 'Create server' }).waitFor();
  const before = await meter.metric('TaskDuration');
  await page.getByRole('link', { name: 'Servers', exact: true }).click();
  await page.getByRole('row').nth(100).waitFor();
  const spent = (await meter.metric('TaskDuration')) - before;
  add('main thread for 100 rows', '250 ms', '120 ms', ms(spent));

  const renamedMs = performance.now();
  const body = { server: { name: 'seen elsewhere' } };
  await client.call('PUT', `/compute/v2.1/servers/${first.id}`, body);
  await page.getByLabel('Filter by name').fill('seen');
  await page.getByRole('link', { name: 'seen elsewhere' }).waitFor();
  add(
    'a change by somebody else is seen',
    '1 s',
    '0.3 s',
    ms((performance.now() - renamedMs) / 1000),
  );
  await page.getByLabel('Filter by name').fill('');
  for (let at = 0; at < reloads; at++) {
    const reloaded = page.waitForResponse((answer) => answer.url().includes('/servers/detail'));
    await client.call('PUT', `/compute/v2.1/servers/${first.id}`, { server: { name: `${at}` } });
    await reloaded;
  }
  add(`heap after ${reloads} changes, ${count} servers`, '60 MB', '30 MB', mb(await meter.heap()));

  const cookie = (await page.context().cookies()).map(({ name, value }) => `${name}=${value}`);
  const key = await page.evaluate("localStorage.getItem('session-key')");
  const { origin } = new URL(endpoints.dashboard);
  const resident = residentOf(pid);
  const sockets = Array.from(
    { length: tabs },
    () =>
      new WebSocket(`${origin.replace('http', 'ws')}/live?session_key=${key}`, {
        headers: { cookie: cookie.join('; '), origin },
      }),
  );
  await Promise.all(
    sockets.map((socket) => new Promise((resolve) => socket.once('open', resolve))),
  );
  const each = Math.max(0, residentOf(pid) - resident) / tabs;
  add('memory of the cloud for each open page', '50 KB', '20 KB', kb(each));
  for (const socket of sockets) socket.terminate();
  return lines;
}

const cloud = await TestCloud.start('bench-dashboard', settings);

try {
  await runOk('sh', ['-c', `head -c 1048576 /dev/zero > ${cloud.data}/../disk.raw`]);
  await cloud.pileus(['image', 'create', `${cloud.data}/../disk.raw`, '--name', 'empty']);
  const args = ['--no-sandbox'];
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args });
  try {
    const page = await browser.newPage();
    page.setDefaultTimeout(600_000);
    console.log(renderTable(['', 'found', 'must', 'aim'], await measure(cloud, page)));
  } finally {
    await browser.close();
  }
} finally {
  await cloud.remove();
}
