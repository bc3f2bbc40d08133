/** Two failures at once, and the command that `status` prints for them. The tests run in order. */
// @covers membership/advice
// @needs root namespaces procps

import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { statusWith } from '../../support/machines/machine-shell.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { followAdvice } from '../../support/printed-advice.ts';
import { AdvisedCluster } from './advised-cluster.ts';

const more = { proxy: { erasurePolicies: 'cold=3+1' } };
const cluster = new AdvisedCluster('losses', { more });

async function deviceOf(machine: TestMachine): Promise<string> {
  const { devices } = await machine.status();
  return devices.findLast(({ node }) => node === machine.name)?.name ?? '';
}

const emptyDisk = () => fs.mkdtempSync(`${cluster.machines.folder}/disk-`);

test('the controller is destroyed, and a disk of another member is replaced', async () => {
  const [controller, second, third] = await cluster.byRole(cluster.get('m1'));
  const device = await deviceOf(second);
  await second.pileus(['disk', 'stop', device]);
  await controller.powerOff();
  await second.pileus(['down']);
  second.wipe(second.disks.slice(1));
  await second.pileus(['up']);
  const status = await statusWith(third, 'too few replicas are left to finish');
  expect(status).not.toMatch(/(refilled|missed): \d+ %/);
  const half = 'ring partitions (50 %)';
  expect(await cluster.refusal(third, 'recover')).toContain(half);
  const report = await followAdvice('recover', status, cluster.shell(third));
  expect(report).toContain(half);
  await cluster.expectObjects(second);
  expect(JSON.stringify(await third.status())).not.toContain('-removed-');
  await cluster.replace(controller, third, report);
  await cluster.untilHealthy(controller);
});

test('two disks die on two running members, with too many fragments of some objects', async () => {
  const [controller, second, third] = await cluster.byRole(cluster.get('m1'));
  const headers = {
    'x-auth-user': 'admin:admin',
    'x-auth-key': (await third.info()).admin.password,
  };
  const login = await fetch(`http://${third.address}:8080/auth/v1.0`, { headers });
  const put = (path: string, init: { body?: Uint8Array<ArrayBuffer> } = {}) =>
    fetch(`${login.headers.get('x-storage-url')}/cold${path}`, {
      method: 'PUT',
      headers: {
        'x-auth-token': login.headers.get('x-auth-token') ?? '',
        'x-storage-policy': 'cold',
      },
      ...init,
    });
  await put('');
  for (let at = 0; at < 16; at++)
    expect((await put(`/${at}`, { body: new Uint8Array(1_200_000) })).status).toBe(201);
  await until(async () => (await controller.status()).copies.fragments.stripes > 0);
  for (const machine of [second, third]) {
    const device = await deviceOf(machine);
    await machine.pileus(['disk', 'stop', device, '--force']);
    // A stopped disk counts as intact until it has failed to start.
    const folder = fs.realpathSync(`${machine.data}/devices/${device}`);
    for (const name of fs.readdirSync(folder)) fs.rmSync(`${folder}/${name}`, { recursive: true });
    await expect(machine.pileus(['disk', 'start', device])).rejects.toThrow('does not hold device');
  }
  const status = await statusWith(second, 'If that is impossible');
  const report = await followAdvice('recover', status, cluster.shell(second));
  expect(report).toMatch(/erasure code 3\+1/);
  await cluster.expectObjects(third);
  await until(async () => {
    const { ring, redundancy, devices, problems } = await third.status();
    expect([ring.state, redundancy.degraded, devices.length]).toEqual(['done', 0, 4]);
    expect(problems.filter((text) => !text.startsWith('Data is lost in'))).toEqual([]);
  });
  await followAdvice('add-disk', report, cluster.shell(second), {
    values: { MOUNT_POINT: emptyDisk() },
  });
  await cluster.expectObjects(second);
});
