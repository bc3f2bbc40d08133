/** A frozen, half-connected or slow member fails no request. Prints the delays. */
// @covers wire/client membership/members/liveness
// @alone
// @needs root namespaces procps nftables

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { type S3Call, S3Client } from '../support/s3-client.ts';

const large = randomBytes(24 * 1_048_576);
const unsigned = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
const calls: Readonly<Record<string, S3Call>> = {
  'large PUT': { method: 'PUT', path: '/slow/large', body: large, headers: unsigned },
  'large GET': { method: 'GET', path: '/slow/large' },
  'coded PUT': {
    method: 'PUT',
    path: '/slow/coded',
    body: large,
    headers: { ...unsigned, 'x-amz-storage-class': 'GLACIER_IR' },
  },
  'coded GET': { method: 'GET', path: '/slow/coded-before' },
  'small PUT': { method: 'PUT', path: '/slow/small', body: 'small' },
  listing: { method: 'GET', path: '/slow' },
  DELETE: { method: 'DELETE', path: '/slow/small' },
};
let machines: TestMachines;
let s3: S3Client;
let usual: Record<string, number>;

beforeAll(async () => {
  machines = await TestMachines.start('slow-machine');
  const proxy = { erasurePolicies: 'cold=4+2', classPolicies: 'GLACIER_IR=cold' };
  await machines.formCluster({ cloud: { partPower: 6 }, proxy }, ['--only', 'storage']);
  const info = await machines.get('m2').info();
  s3 = new S3Client(info.endpoints.s3, info.s3);
  await s3.send({ method: 'PUT', path: '/slow' });
  await s3.send({ ...calls['coded PUT'], method: 'PUT', path: '/slow/coded-before' });
  usual = await timeCalls();
  console.log('all up', JSON.stringify(usual));
});
afterAll(async () => {
  s3?.close();
  await machines.remove();
});

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return Math.round(performance.now() - startMs);
}

async function timeCalls(): Promise<Record<string, number>> {
  const times: Record<string, number> = {};
  for (const [name, call] of Object.entries(calls))
    times[name] = await timed(async () =>
      expect((await s3.send(call)).status, name).toBeLessThan(300),
    );
  return times;
}

const status = () => machines.get('m2').status();

async function timeStatusOfDown(name: string): Promise<number> {
  const expectDown = async () =>
    expect((await status()).problems[0]).toContain(`machine ${name} is down`);
  await until(expectDown, { timeoutMs: 5_000 });
  return timed(expectDown);
}

const throttle =
  'table inet cut { chain in { type filter hook prerouting priority -400; iifname eth0 limit rate over 1 mbytes/second drop; }; }';

test.for([
  { fault: 'frozen', name: 'm3', begin: (one: TestMachine) => one.freeze() },
  { fault: 'cut off one way', name: 'm1', begin: (one: TestMachine) => one.cut('outbound') },
  {
    fault: 'slow',
    name: 'm3',
    begin: (one: TestMachine) => one.sh('nft -f -', { input: throttle }),
  },
])('$name is $fault', async ({ fault, name, begin }) => {
  const victim = machines.get(name);
  await begin(victim);
  const asked = status();
  const [statusMs, times] = await Promise.all([timed(() => asked), timeCalls()]);
  const downMs = fault === 'slow' ? 0 : await timeStatusOfDown(name);
  victim.thaw();
  await victim.heal();
  const healthyMs = await timed(() =>
    until(async () => expect(await status()).toMatchObject({ problems: [] })),
  );
  console.log(`${name} ${fault}`, JSON.stringify({ usual, times, statusMs, downMs, healthyMs }));
  if (fault !== 'slow') expect((await asked).problems[0]).toContain(name);
});
