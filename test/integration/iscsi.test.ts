/** A volume over iSCSI, with QEMU's libiscsi driver as the initiator. */
// @needs libnbd-bin qemu-utils qemu-block-extra

import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';

import { startHoldingRelay } from '../../block-gateway/testing/holding-relay.ts';
import { runOk, TestCloud } from '../support/cloud.ts';
import { exportTarget, io, openSession } from '../support/initiator.ts';

async function flushesOf(cloud: TestCloud): Promise<number> {
  const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
  return Number(/^pileus_volume_flushes_total\S* (\d+)/m.exec(metrics)?.[1]);
}

test('an initiator writes, flushes, unmaps and reads the same blocks as an NBD client', async () => {
  const cloud = await TestCloud.start('iscsi', 'cloud: { partPower: 6 }', ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  await cloud.pileus(['volume', 'create', '--name', 'disk', '--size', '64MiB']);
  const uri = await exportTarget(cloud, 'disk');
  const nbd = JSON.parse(await cloud.pileus(['volume', 'export', 'disk', '--json'])).uri;

  const before = await flushesOf(cloud);
  const changes = ['write -P 1 0 4M', 'flush', 'discard 0 2M', 'flush'];
  await io(uri, ...changes, 'read -P 0 0 2M', 'read -P 1 2M 2M');
  expect((await flushesOf(cloud)) - before).toBeGreaterThanOrEqual(2);

  expect(await runOk('nbdinfo', ['--map', nbd])).toMatch(/^ *0 +2097152 +3 +hole/);
  // The logout has given the volume back, and the next login takes it again.
  await io(nbd, 'read -P 1 2M 2M', 'write -P 2 2M 1M');
  await io(uri, 'read -P 2 2M 1M');
  await writeOnTwoPaths(uri);
  await abandonWrite(uri);
});

async function writeOnTwoPaths(uri: string): Promise<void> {
  const [first, second] = [openSession(uri), openSession(uri)];
  await Promise.all([first.write('-P 6 0 1M'), second.write('-P 7 1M 1M')]);
  await Promise.all([first.write('-P 8 1M 4k'), second.write('-P 9 0 4k')]);
  await io(uri, 'read -P 9 0 4k', 'read -P 6 4k 4k', 'read -P 8 1M 4k');
  first.kill();
  second.kill();
}

/** QEMU's next session has another ISID, so it could be a second path. */
async function abandonWrite(uri: string): Promise<void> {
  const { port } = new URL(uri);
  const relay = await startHoldingRelay(Number(port));
  onTestFinished(relay.close);
  const old = openSession(uri.replace(`:${port}/`, `:${relay.port}/`));
  await old.write('-P 3 0 4k');
  relay.hold();
  old.begin('write -P 4 0 4k');
  await until(() => relay.heldBytes() > 4096);
  old.kill();
  await io(uri, 'write -P 5 0 4k');
  relay.release();
  await until(() => relay.connections() === 0);
  await io(uri, 'read -P 5 0 4k');
}
