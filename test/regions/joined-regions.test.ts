/** Three regions with one identity. The tests build on each other. */
// @covers core/identity/regions
// @needs root namespaces procps vde2 curl python3-openstackclient python3-swiftclient

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { S3Client, type S3Keys } from '../support/s3-client.ts';
import { asAdmin, joinCloud, regionsAt, startCloud } from './joined-clouds.ts';

let machines: TestMachines;
let paris: TestMachine;
let oslo: TestMachine;
let rome: TestMachine;

beforeAll(async () => {
  machines = await TestMachines.start('joined-regions', { regions: 3, disks: 0 });
  [paris, oslo, rome] = [machines.get('m1'), machines.get('m2'), machines.get('m3')];
  for (const machine of machines.all)
    await startCloud(machine, machine === oslo ? 'all' : 'storage');
});
afterAll(() => machines?.remove());

async function addUser(at: TestMachine, name: string): Promise<S3Keys> {
  const args = [
    'user',
    'create',
    name,
    '--project',
    name,
    '--password',
    'a secret',
    '--s3',
    '--json',
  ];
  return JSON.parse(await at.pileus(args)).s3;
}

async function listBuckets(at: TestMachine, keys: S3Keys): Promise<number> {
  const client = new S3Client((await at.info()).endpoints.s3, keys);
  return (await client.send({ method: 'GET', path: '/' }).finally(() => client.close())).status;
}

test('clouds with data join, and keep working under their old names', async () => {
  await asAdmin(oslo, 'swift post from-oslo');
  const token = await joinCloud(paris, oslo, ['paris', 'oslo']);
  await expect(rome.pileus(['region', 'join', token])).rejects.toThrow(/already used/);
  await expect(rome.pileus(['region', 'join', token.slice(0, 80)])).rejects.toThrow(
    /Invalid region token/,
  );
  await expect(joinCloud(oslo, rome, ['oslo', 'paris'])).rejects.toThrow(/is taken/);
  await joinCloud(oslo, rome, ['oslo', 'rome']);

  await asAdmin(oslo, 'openstack --os-region-name rome container create from-rome');
  const listed = await asAdmin(
    oslo,
    'for name in RegionOne "" oslo paris rome; do echo $name: $(OS_REGION_NAME=$name swift list); done',
  );
  expect(listed.split('\n')).toEqual([
    'RegionOne: from-oslo',
    ': from-oslo',
    'oslo: from-oslo',
    'paris:',
    'rome: from-rome',
  ]);
  const keys = await addUser(rome, 'ann');
  for (const machine of machines.all) expect(await listBuckets(machine, keys)).toBe(200);
});

test('a region that is cut off restarts and works, and its lag is shown', async () => {
  for (const region of [1, 3]) machines.setLink(2, region, 'down');
  const keys = await addUser(paris, 'bob');
  const changedMs = Date.now();
  await oslo.powerOff();
  await oslo.boot();
  expect(await asAdmin(oslo, 'swift post while-cut-off; swift list')).toContain('while-cut-off');
  await expect(addUser(oslo, 'eve')).rejects.toThrow(/region paris, is unavailable/);
  await expect(paris.pileus(['region', 'wait', '--timeout', '6'])).rejects.toThrow(
    /oslo is unreachable/,
  );

  const trueLag = (Date.now() - changedMs) / 1000;
  const { endpoints } = await paris.info();
  const metrics = await paris.sh(
    `curl -sf -H "Authorization: Bearer $(cat ${paris.data}/secrets/metrics-token)" ${endpoints.metrics}`,
  );
  const api = await asAdmin(
    paris,
    `eval "$(swift auth)"; curl -sf -H "X-Auth-Token: $OS_AUTH_TOKEN" ${endpoints.api}/control/v1/cloud/regions`,
  );
  for (const lag of [
    (await regionsAt(paris)).oslo?.replication?.lag_seconds,
    Number(/^pileus_region_lag_seconds\{region="oslo"\} (.*)/m.exec(metrics)?.[1]),
    JSON.parse(api).regions[1].replication.lag_seconds,
  ])
    expect(lag).toBeGreaterThanOrEqual(trueLag);
  expect(await paris.status()).toMatchObject({
    healthy: true,
    problems: [expect.stringContaining('region oslo is unreachable')],
  });

  for (const region of [1, 3]) machines.setLink(2, region, 'up');
  await paris.pileus(['region', 'wait']);
  expect(await listBuckets(oslo, keys)).toBe(200);
});

test("identity's home is lost, returns as a separate cloud, and joins again", async () => {
  await until(
    () => regionsAt(oslo),
    (regions) => regions.rome?.state === 'connected',
  );
  await paris.powerOff();
  await expect(oslo.pileus(['region', 'remove', 'paris'])).rejects.toThrow(/add --lost/);
  expect(await oslo.pileus(['region', 'remove', 'paris', '--lost'])).toMatch(
    /complete here until 2.*home is oslo/,
  );
  const keys = await addUser(rome, 'joe');
  await until(
    () => asAdmin(rome, 'openstack endpoint list -f value -c Region | sort -u'),
    (names) => names === 'oslo\nrome',
  );

  await paris.boot();
  await until(
    () => regionsAt(paris),
    (regions) => Object.keys(regions).join() === 'paris',
  );
  expect(await listBuckets(paris, keys)).toBe(403);
  await joinCloud(rome, paris, ['rome', 'paris']);
  expect(await listBuckets(paris, keys)).toBe(200);
  await asAdmin(rome, 'swift --os-region-name paris stat');
});

test("identity's home moves by request, and when its region is removed", async () => {
  await until(
    () => regionsAt(rome),
    (regions) => regions.paris?.state === 'connected',
  );
  await paris.pileus(['region', 'set', 'rome', '--identity-home']);
  const keys = await addUser(oslo, 'kim');
  expect(await paris.pileus(['region', 'remove', 'rome'])).toContain('home is paris');
  await until(
    () => regionsAt(rome),
    (regions) => Object.keys(regions).join() === 'rome',
  );
  for (const machine of machines.all) {
    expect(await listBuckets(machine, keys)).toBe(200);
    await addUser(machine, `at-${machine.name}`);
  }
});
