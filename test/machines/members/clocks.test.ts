/** Members with wrong system clocks. The tests run in order. */
// @covers membership/clock common/time
// @needs root namespaces procps nftables faketime

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { FakeClock } from '../../../cli/testbed/fake-clock.ts';
import { openSwiftSession, type SwiftSession, scratchFolder } from '../../support/cloud.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { followAdvice } from '../../support/printed-advice.ts';

let machines: TestMachines;
let session: SwiftSession;
const scratch = scratchFolder('clocks');
const all = [1, 2, 3] as const;
type Member = (typeof all)[number];
const clockOf = (name: string) => new FakeClock(join(scratch, name));
const clocks = { 1: clockOf('m1'), 2: clockOf('m2'), 3: clockOf('m3') };
const m = (at: Member) => machines.get(`m${at}`);
const pileus = (at: Member, args: readonly string[]) =>
  m(at).pileus(args, { env: clocks[at].environment() });
const health = async (at: Member) =>
  (await fetch(`http://${m(at).address}:8089/health/serving`)).status;
const problem = (at: Member, text: string) =>
  until(
    async () => (await m(at).status()).problems.join('\n'),
    (problems) => problems.includes(text),
  );

async function swift(at: Member, method: string, path: string, headers = {}): Promise<number> {
  const url = Object.assign(new URL(`${session.url}/${path}`), { hostname: m(at).address });
  const init = { method, headers: { 'x-auth-token': session.token, ...headers } };
  return (await fetch(url.href, init)).status;
}

async function correctClocks(): Promise<void> {
  for (const at of all) clocks[at].set(0);
  await until(async () => (await m(1).status()).healthy);
  for (const at of all) await until(async () => (await health(at)) === 200);
  expect(await swift(1, 'HEAD', 'kept/week')).toBe(200);
}

beforeAll(async () => {
  machines = await TestMachines.start('clocks', { count: 3 });
  m(1).writeSettings(lightCloud);
  await pileus(1, ['up', '--only', 'storage', '--host', m(1).address, ...m(1).deviceOptions]);
  const { token } = await call(dataFolder(m(1).data), 'member-invite', { machines: 2 });
  for (const at of [2, 3] as const) await pileus(at, ['join', token, ...m(at).deviceOptions]);
  session = await openSwiftSession(await m(1).info());
  await swift(1, 'PUT', 'kept');
  await swift(1, 'PUT', 'kept/week', { 'x-delete-after': `${7 * 86_400}` });
});
beforeEach(() => onTestFailed(() => console.log(`Logs: ${machines.keepLogs()}`)));
afterAll(async () => {
  await machines.remove();
  fs.rmSync(scratch, { recursive: true });
});

test.each([
  [2000, '2000 days ahead'],
  [-8, '8 days behind'],
])('a member that boots %d days off connects, is named, and harms nothing', async (days, text) => {
  const certificate = () => fs.readFileSync(join(m(3).data, 'secrets', 'member.pem'), 'utf8');
  const before = certificate();
  await m(3).powerOff();
  clocks[3].set(days * 86_400);
  await m(3).powerOn();
  await pileus(3, ['up']);
  for (const at of all) await problem(at, `the clock of m3 is ${text}`);
  expect([await health(2), await health(3)]).toEqual([200, 503]);
  await until(async () => (await swift(3, 'HEAD', 'kept/week')) === 200);
  await expect(pileus(3, ['clock', 'confirm'])).rejects.toThrow('cannot be confirmed');
  expect(certificate()).toBe(before);
  await correctClocks();
});

test('clocks that jump together confirm nothing until the operator does', async () => {
  for (const at of all) clocks[at].set(8 * 86_400);
  for (const at of all) await problem(2, `m${at} is 8 days ahead of the last confirmed time`);
  for (const at of all) await until(async () => (await health(at)) === 200);
  // Tokens expire by the clock, confirmed or not.
  session = await openSwiftSession(await m(1).info());
  expect(await swift(2, 'HEAD', 'kept/week')).toBe(200);
  const printed = await problem(2, 'is not confirmed');
  await followAdvice('confirm-clock', printed, shellOf(machines, m(2)));
  await until(async () => (await m(1).status()).healthy);
  session = await openSwiftSession(await m(1).info());
  expect(await swift(3, 'HEAD', 'kept/week')).toBe(404);
});
