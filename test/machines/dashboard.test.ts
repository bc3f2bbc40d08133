/** The operator's pages while storage members lose power. The tests run in order. */
// @covers dashboard/pages/cluster
// @needs root namespaces procps chromium

import { once } from 'node:events';
import { mkdirSync, readFileSync, rmdirSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { checkPage } from '../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { put } from '../conformance/dashboard/showcase.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { S3Client } from '../support/s3-client.ts';

let machines: TestMachines;
let person: DashboardUser;

beforeAll(async () => {
  machines = await TestMachines.start('dashboard');
  await machines.formCluster({ cloud: { partPower: 4 }, identity: { passwordCostLog2: 10 } }, [
    '--only',
    'storage',
  ]);
  person = await DashboardUser.before({ info: await machines.get('m2').info() });
  await person.logIn();
});

afterAll(async () => {
  await person?.close();
  await machines?.remove();
});

const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const card = (name: string) => person.page.getByRole('article', { name });
const isHealthy = () =>
  person.page.getByRole('banner').getByText('Healthy', { exact: true }).waitFor();

/** Returns the overview's text. */
async function cutPower(name: string, headline: string): Promise<string | null> {
  await person.show('overview');
  await sees('Usable capacity');
  const startedMs = performance.now();
  await Promise.all([machines.get(name).powerOff(), sees(headline)]);
  const seconds = (performance.now() - startedMs) / 1_000;
  console.log(`"${headline}" after ${seconds.toFixed(1)} s`);
  return person.page.locator('.incident').textContent();
}

test("the overview has another member's traffic and the largest bucket", async () => {
  const { endpoints, s3: keys } = await machines.get('m3').info();
  const s3 = new S3Client(endpoints.s3, keys);
  await put(s3, '/papers');
  await until(async () => {
    await put(s3, '/papers/a', Buffer.alloc(1024 ** 2));
    const { series } = await call(dataFolder(machines.get('m1').data), 'history', {
      span: 'minutes',
    });
    expect(series.received_bytes?.some((rate) => Number(rate) > 10_000)).toBe(true);
  });
  s3.close();
  await person.show('overview');
  await person.row('papers').getByText('1 MiB').waitFor();
  await sees('3 of 3');
  expect((await machines.get('m2').status()).capacity.sharedFileSystems).toHaveLength(1);
});

test('adding, draining and maintenance show their effect first, by keyboard', async () => {
  const { page } = person;
  const press = (name: string) => person.click(card('m3').getByRole('button', { name }));
  await isHealthy();
  await person.effortOf(
    async () => {
      await person.click(person.link('Add machine'));
      await person.click(page.getByText('Plan by device'));
      for (const text of ['pileus invite', '(new)', '12.5 %']) await sees(text);
      await checkPage(person, 'add-machine');
      await page.keyboard.press('Escape');
      await press('Drain');
      await sees('After this change, data is unavailable whenever m1');
      await page.keyboard.press('Escape');
      await person.click(person.button('Actions for d1'));
      await person.click(page.locator(':popover-open').getByText('If it fails'));
      await page.getByRole('dialog').getByText('Data stays available').waitFor();
      await page.keyboard.press('Escape');
      await press('Maintenance');
      await page.getByRole('dialog').getByText('would lack a replica').waitFor();
      await checkPage(person, 'maintenance');
      await person.click(person.button('Start maintenance'));
      await card('m3').getByText('In maintenance').waitFor();
      await checkPage(person, 'machines');
      await press('End maintenance');
      await card('m3').getByText('In maintenance').waitFor({ state: 'detached' });
    },
    { byKeys: true },
  );
  // Chromium reports that it ignores this header without TLS.
  expect(person.faults.filter((fault) => !fault.includes('Cross-Origin-Opener-Policy'))).toEqual(
    [],
  );
});

test('a session works behind an address that gives each connection to another member', async () => {
  const members = await Promise.all(['m1', 'm2', 'm3'].map((name) => machines.get(name).info()));
  const targets = members.map(({ endpoints }) => new URL(endpoints.dashboard));
  let connections = 0;
  const balancer = createServer((socket) => {
    const target = targets[connections++ % targets.length];
    pipeline(socket, connect(Number(target?.port), target?.hostname), socket, () =>
      socket.destroy(),
    );
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  const dashboard = `http://127.0.0.1:${(balancer.address() as AddressInfo).port}/`;
  const info = await machines.get('m1').info();
  const user = await DashboardUser.before({
    info: { ...info, endpoints: { ...info.endpoints, dashboard } },
  });
  onTestFinished(async () => {
    await user.close();
    balancer.close();
  });
  await user.logIn();
  await user.show('buckets?new');
  await user.submit({ Name: 'balanced' });
  await user.link('balanced').click();
  await user.upload({ name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from('content') });
  await user.link('a.txt').click();
  for (const _ of targets)
    expect(readFileSync(await user.download(user.button('Download').last()), 'utf8')).toBe(
      'content',
    );
  expect(connections).toBeGreaterThan(targets.length);
  expect(user.faults).toEqual([]);
});

test('a dead member is reported with the risk and the remedy', async () => {
  const text = await cutPower('m3', 'Machine m3 is down');
  for (const part of ['100 % of the data lacks', 'If m1 or m2 fails too', 'pileus node remove m3'])
    expect.soft(text).toContain(part);
  await checkPage(person, 'member-down');
  await machines.get('m3').boot();
  await isHealthy();
});

test('a dead controller is reported even after a reload, but only to administrators', async () => {
  const user = { project: 'p', name: 'u', password: 'a long password', role: 'member' };
  await call(dataFolder(machines.get('m1').data), 'user-create', user);
  const headers = { 'X-Pileus-Dashboard': 'idle', Prefer: 'wait=0' };
  const body = JSON.stringify({ username: user.name, password: user.password });
  const login = await fetch(`${person.home}session`, { method: 'POST', headers, body });
  expect(login.status).toBe(200);
  // No successor can rebuild the database, so the outage lasts.
  const obstacles = ['m2', 'm3'].map((name) =>
    dataFolder(machines.get(name).data).path('state', 'pileus.sqlite.draft'),
  );
  for (const path of obstacles) mkdirSync(path, { recursive: true });
  await cutPower('m1', 'Machine m1 is down');
  await checkPage(person, 'controller-down');
  for (const cookie of ['', 'pileus-8083=invalid', ...login.headers.getSetCookie()]) {
    const answer = await fetch(`${person.home}api/control/v1/cloud/status`, {
      headers: { ...headers, cookie },
    });
    expect(answer.status).toBe(503);
  }
  await person.page.reload();
  await sees('The control plane is unavailable');
  await sees('Machine m1 is down');
  await checkPage(person, 'outage');
  for (const path of obstacles) rmdirSync(path);
  await person.row('papers').waitFor();
});

test('when the machine that serves the page dies, the page links to another', async () => {
  await cutPower('m2', 'Machine m2, which serves this page, does not respond');
  expect(await person.link('m3').getAttribute('href')).toContain(machines.get('m3').address);
  await checkPage(person, 'own-machine-down');
});
