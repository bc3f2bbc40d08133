/** Kubernetes' `csi-sanity` passes for every capability that the driver declares. It needs Go. */
// @covers csi
// @needs root csi
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run, TestCloud } from '../../support/cloud.ts';
import { CsiDriver } from '../../support/csi-driver.ts';
import { installGoProgram } from '../../support/programs.ts';

const timeoutMs = 900_000;
let cloud: TestCloud;
let driver: CsiDriver;
let sanity: string;
const at = (name: string) => join(cloud.data, '..', name);

beforeAll(async () => {
  sanity = await installGoProgram('github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity@v5.7.0');
  cloud = await TestCloud.start('sanity', 'cloud: { partPower: 4 }', ['--only', 'storage']);
  await cloud.pileus(['user', 'create', 'k8s', '--project', 'k8s', '--openrc', at('openrc')]);
  // ext4 grows online only with CAP_SYS_RESOURCE, which a test's container may lack.
  const options = ['--node', '--fs-type', 'xfs'];
  driver = new CsiDriver({ folder: at('driver'), openrc: at('openrc'), options });
  await driver.start();
}, timeoutMs);

afterAll(async () => {
  await driver?.kill();
  await cloud?.remove();
});

test.each(['mount', 'block'])('with the access type %s', { timeout: timeoutMs }, async (type) => {
  const options = {
    endpoint: driver.socket,
    mountdir: at('target'),
    stagingdir: at('staging'),
    testvolumeaccesstype: type,
    testvolumesize: 2 ** 30,
  };
  const args = Object.entries(options).map(([name, value]) => `--csi.${name}=${value}`);
  const { code, stdout } = await run(sanity, [...args, '--ginkgo.no-color'], { timeoutMs });
  expect(code, stdout).toBe(0);
  const [summary, passed] = /(\d+) Passed.*/.exec(stdout) ?? [];
  console.log(`${type}: ${summary}`);
  expect(Number(passed)).toBeGreaterThan(60);
  expect(fs.readFileSync('/proc/self/mounts', 'utf8')).not.toContain(at(''));
});
