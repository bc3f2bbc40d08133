/** Members that are restored to snapshots, and a clone. The tests run in order. */
// @covers membership/record membership/members/identity
// @needs root namespaces procps nftables

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../../support/cloud.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import { snapshot } from '../../support/machines/machine-snapshot.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { followAdvice } from '../../support/printed-advice.ts';
import { type S3Call, S3Client } from '../../support/s3-client.ts';

let machines: TestMachines;
let info: CloudInfo;
const m = (number: number) => machines.get(`m${number}`);
const paths = (prefix: string) => Array.from({ length: 10 }, (_, at) => `/papers/${prefix}${at}`);
const healthy = (machine: TestMachine) =>
  until(
    () => machine.status(),
    (status) => status.healthy && status.machines.every(({ state }) => state === 'up'),
  );
const problem = (machine: TestMachine, text: string) =>
  until(
    async () => (await machine.status()).problems.join('\n'),
    (problems) => problems.includes(text),
  );

function s3(machine: TestMachine, request: S3Call) {
  const client = new S3Client(`http://${machine.address}:8081`, info.s3);
  return client.send(request).finally(() => client.close());
}

beforeAll(async () => {
  machines = await TestMachines.start('snapshots', { count: 4 });
  const replicator = { tombstoneAgeMs: '2s', tombstoneSettleMs: '2s', reclaimEveryMs: '2s' };
  m(1).writeSettings({ cloud: { partPower: 6 }, replicator });
  const up = ['up', '--only', 'storage', '--host', m(1).address, ...m(1).deviceOptions];
  const invitation = await m(1).pileus(up);
  await Promise.all([2, 3].map((at) => machines.join(m(at), invitation)));
  info = await m(1).info();
  await s3(m(1), { method: 'PUT', path: '/papers' });
  await healthy(m(1));
});
beforeEach(() => onTestFailed(() => console.log(`Logs: ${machines.keepLogs()}`)));
afterAll(() => machines.remove());

test('a clone of a running member is refused, and does not disturb it', async () => {
  await (await snapshot(m(3)))(m(4));
  fs.rmSync(join(m(4).data, 'run'), { recursive: true });
  const devices = join(m(4).data, 'devices');
  for (const name of fs.readdirSync(devices)) {
    const target = fs.readlinkSync(join(devices, name)).replace(/m3(-\d)$/, 'm4$1');
    fs.rmSync(join(devices, name));
    fs.symlinkSync(target, join(devices, name));
  }
  await expect(m(4).pileus(['up', '--host', m(4).address])).rejects.toThrow(
    'This machine is a clone of member m3',
  );
  await m(4).powerOff();
  expect(JSON.stringify(await healthy(m(1)))).not.toContain('went back');
});

test('a controller that is restored after tombstones were purged revives nothing', async () => {
  const body = Buffer.from('personal data');
  for (const path of paths('deleted-')) await s3(m(2), { method: 'PUT', path, body });
  const restore = await snapshot(m(1));
  for (const path of paths('deleted-')) await s3(m(2), { method: 'DELETE', path });
  // `status` fails while the cluster recovers from the snapshot's pause.
  await until(
    () => m(2).run([m(2).program, 'status', '--verbose', '--data', m(2).data]),
    ({ stdout }) => Number(/(\d+) tombstones purged/.exec(stdout)?.[1]) >= 10,
  );
  await m(1).powerOff();
  await restore();
  await m(1).boot();
  await until(async () => JSON.stringify(await m(2).status()).includes('went back'));
  await healthy(m(2));
  for (const path of paths('deleted-'))
    expect((await s3(m(2), { method: 'GET', path })).status).toBe(404);
});

test('a restored member does not vote beside the member that missed its writes', async () => {
  const create = (machine: TestMachine, path: string) =>
    s3(machine, {
      method: 'PUT',
      path,
      headers: { 'if-none-match': '*' },
      body: Buffer.from(machine.name),
    });
  const restore = await snapshot(m(3));
  await m(2).powerOff();
  for (const path of paths('once-')) expect((await create(m(1), path)).status).toBe(200);
  await Promise.all([m(1).powerOff(), m(3).powerOff()]);
  await restore();
  await Promise.all([m(2).boot(), m(3).boot()]);
  await problem(m(2), 'pileus node trust m3');
  expect((await create(m(2), '/papers/once-0')).status).toBe(503);
  await m(1).boot();
  await healthy(m(2));
  for (const path of paths('once-'))
    expect((await s3(m(3), { method: 'GET', path })).body.toString()).toBe('m1');
});

test('the operator ends the wait for a witness that stays away', async () => {
  await Promise.all([1, 2, 3].map((at) => m(at).powerOff()));
  await (await snapshot(m(3)))();
  await Promise.all([m(2).boot(), m(3).boot()]);
  await followAdvice('trust-member', await problem(m(2), 'only m1'), shellOf(machines, m(2)));
  await until(
    () => s3(m(2), { method: 'GET', path: '/papers/once-0' }),
    ({ status }) => status === 200,
  );
  await expect(m(2).pileus(['node', 'trust', 'm3'])).rejects.toThrow('waits for no other member');
  await m(1).boot();
  await healthy(m(2));
});
