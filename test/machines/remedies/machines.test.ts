/** The advice about members and storage nodes, run as printed. The tests run in order. */
// @covers membership/advice
// @needs root namespaces procps

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher } from '../../support/cloud.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { statusWith } from '../../support/machines/machine-shell.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { followAdvice, printedCommands } from '../../support/printed-advice.ts';
import { AdvisedCluster } from './advised-cluster.ts';

const cluster = new AdvisedCluster('advice', { count: 4 });
const byRole = () => cluster.byRole(cluster.get('m1'));
const tokenIn = (invitation: string) => / join (\S+)/.exec(invitation)?.[1] ?? '';

async function reinstall(machine: TestMachine): Promise<void> {
  await machine.powerOff();
  machine.wipe();
  await machine.powerOn();
}

/** Makes m4 the storage node `shelf`, and gives it data. */
async function addStorageNode(controller: TestMachine): Promise<TestMachine> {
  const node = cluster.get('m4');
  await reinstall(node);
  const invitation = await controller.pileus(['node', 'add', 'shelf', '--zone', '9']);
  await node.pileus(['join', tokenIn(invitation)]);
  const config = join(node.data, 'node.yaml');
  await node.sh(`setsid ${node.program} run storage --config ${config} >/dev/null 2>&1 &`);
  await cluster.untilHealthy(controller);
  const status = await statusWith(controller, 'No data is stored');
  await followAdvice('rebalance', status, cluster.shell(controller));
  expect((await controller.status()).devices.every(({ weight }) => weight > 0)).toBe(true);
  return node;
}

/** Leaves what a join leaves if it is killed before its last write. */
async function joinPartly(machine: TestMachine, controller: TestMachine): Promise<string> {
  const token = tokenIn(await controller.pileus(['invite']));
  const devices = machine.disks.map(({ mountPoint }) => mountPoint);
  const script = `
    import { writeMemberFolder } from '${dirname(launcher)}/server/start/join-cluster.ts';
    import { dataFolder } from '${dirname(launcher)}/membership/folder/data-folder.ts';
    const folder = dataFolder('${machine.data}');
    await writeMemberFolder(folder, '${token}', ${JSON.stringify({ devices })});`;
  const { code, stderr } = await machine.run([
    process.execPath,
    '--input-type=module',
    '-e',
    script,
  ]);
  expect(code, stderr).toBe(0);
  fs.rmSync(join(machine.data, 'pileus.json'));
  return statusWith(controller, 'has not finished joining');
}

test('recover beside a running controller changes nothing, and says how to move it', async () => {
  const [controller, second] = await byRole();
  expect(await controller.pileus(['recover'])).toContain('nothing was changed');
  const refusal = await cluster.refusal(second, 'recover');
  await followAdvice('move-controller', refusal, cluster.shell(second));
  expect((await byRole())[0].name).toBe(second.name);
});

test('a ring with too few replicas gets a third', async () => {
  const [controller] = await byRole();
  await controller.pileus(['ring', 'apply', '--replicas', '2', '--force', '--wait']);
  const status = await statusWith(controller, '--replicas 3');
  await followAdvice('set-replicas', status, cluster.shell(controller));
  await cluster.untilHealthy(controller);
});

test('a member that is down beside another in maintenance is started, not removed', async () => {
  const [controller, second, third] = await byRole();
  await controller.pileus(['maintenance', 'start', third.name]);
  await Promise.all([second.powerOff(), third.powerOff()]);
  const status = await statusWith(controller, `machine ${second.name} is down`);
  expect(status).toContain('have no quorum');
  expect(status).not.toContain('node remove');
  await second.powerOn();
  await Promise.all([
    followAdvice('start-member', status, cluster.shell(controller)),
    third.boot(),
  ]);
  await followAdvice('end-maintenance', status, cluster.shell(controller));
  await cluster.untilHealthy(controller);
});

test('a dead storage node is removed, also in the middle of a ring change', async () => {
  const [controller] = await byRole();
  const node = await addStorageNode(controller);
  const shell = cluster.shell(controller);
  const refusal = await cluster.refusal(controller, 'node', 'remove', 'shelf');
  await node.powerOff();
  await controller.pileus(['ring', 'apply', '--weight', 'd1=1']);
  const status = await statusWith(controller, 'machine shelf is down');
  await followAdvice('remove-devices', refusal, shell);
  await followAdvice('storage-node-down', status, shell, { only: [1] });
  await cluster.untilHealthy(controller);
});

test('a storage node that is down is kept from its drain, and then removed', async () => {
  const [controller] = await byRole();
  const shell = cluster.shell(controller);
  await (await addStorageNode(controller)).powerOff();
  const status = await statusWith(controller, 'shelf will be drained');
  await followAdvice('prevent-drain', status, shell);
  await until(async () => expect((await controller.status()).notes.join()).not.toContain('drain'));
  const refusal = await cluster.refusal(controller, 'maintenance', 'start', controller.name);
  await followAdvice('end-maintenance', refusal, shell);
  await followAdvice('storage-node-down', status, shell);
  await cluster.untilHealthy(controller);
});

test('a member that is down is started, and reports that its shared memory is gone', async () => {
  const [controller, , third] = await byRole();
  await third.powerOff();
  const status = await statusWith(controller, `node remove ${third.name}`);
  const volume = '00000000-0000-4000-8000-000000000000';
  fs.writeFileSync(join(third.data, 'gateway', `open-${volume}`), '');
  fs.writeFileSync(join(third.data, 'gateway', 'memory'), `pileus-${'0'.repeat(32)}`);
  await third.powerOn();
  await followAdvice('member-down', status, cluster.shell(controller), { only: [0] });
  expect(await statusWith(controller, volume)).toContain(`on ${third.name} was gone`);
  await cluster.untilHealthy(controller);
});

test('a reinstalled member is replaced; its interrupted join is given up, or finished', async () => {
  const [controller, , third] = await byRole();
  const shell = cluster.shell(controller);
  await reinstall(third);
  await statusWith(controller, `node remove ${third.name}`);
  const invitation = await controller.pileus(['invite']);
  const refusal = await cluster.machines.join(third, invitation).then(() => 'it joined', String);
  await followAdvice('replace-member', refusal, shell);
  const { machines } = await controller.status();
  const forecast = JSON.stringify(machines.map(({ ifLost }) => ifLost));
  expect(printedCommands('add-member', forecast)).toMatchObject([{ args: ['invite'] }]);

  await followAdvice('finish-join', await joinPartly(third, controller), shell, { only: [1] });
  expect((await controller.status()).notes.join()).not.toContain('joining');
  await reinstall(third);
  const status = await joinPartly(third, controller);
  const unfinished = await third.pileus(['up']).catch(String);
  expect(printedCommands('finish-join', status)[0]).toEqual(
    printedCommands('join-again', unfinished)[0],
  );
  await cluster.machines.join(third, await followAdvice('join-again', unfinished, shell));
  await cluster.untilHealthy(third);
});

test('a dead member is removed, and leaves no trace in status', async () => {
  const [controller, , third] = await byRole();
  await third.powerOff();
  const status = await statusWith(controller, `node remove ${third.name}`);
  expect(await cluster.refusal(controller, 'recover', '--accept-loss')).toContain('no loss');
  await followAdvice('member-down', status, cluster.shell(controller), { only: [1] });
  expect(JSON.stringify(await controller.status())).not.toContain('-removed-');
  await cluster.untilHealthy(controller);
  third.wipe();
  await third.powerOn();
  await cluster.machines.join(third, await controller.pileus(['invite']));
  await cluster.untilHealthy(third);
});

test('the controller is removed after a switchover', async () => {
  const [controller, second] = await byRole();
  const refusal = await cluster.refusal(controller, 'node', 'remove', controller.name, '--force');
  await followAdvice('remove-controller', refusal, cluster.shell(controller));
  await cluster.untilHealthy(second);
});

test('a new pair gets the disk that its ring needs, and takes over from its spare', async () => {
  for (const machine of cluster.machines.all) await reinstall(machine);
  const [first, spare] = [cluster.get('m1'), cluster.get('m2')];
  const [used = '', empty = ''] = first.disks.map(({ mountPoint }) => mountPoint);
  const isHealthy = async () => {
    const { problems, replicas, ring } = await first.status();
    expect([problems, replicas, ring.state]).toEqual([[], 3, 'done']);
  };
  first.writeSettings(lightCloud);
  const up = ['up', '--only', 'storage', '--host', first.address, '--device', used];
  await cluster.machines.join(spare, await first.pileus(up));
  const status = await statusWith(spare, 'too few devices');
  await followAdvice('unblock-ring', status, cluster.shell(spare), {
    values: { MOUNT_POINT: empty },
  });
  await until(isHealthy);

  // A spare is the controller only if it was one before a third member left.
  const third = cluster.get('m3');
  await cluster.machines.join(third, await first.pileus(['invite']));
  await until(isHealthy);
  await first.pileus(['failover', 'switchover', '--to', spare.name]);
  await first.pileus(['node', 'remove', third.name, '--force']);
  await until(isHealthy);
  await spare.powerOff();
  const outage = await statusWith(first, 'on a running member');
  await followAdvice('take-over', outage, cluster.shell(first));
  await spare.boot();
  await until(isHealthy);
});
