/** The advice about members and storage nodes, run as printed. The tests run in order. */
// @needs root namespaces procps

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { followAdvice } from '../../support/printed-advice.ts';
import { AdvisedCluster } from './advised-cluster.ts';

const cluster = new AdvisedCluster('advice', { count: 4 });
const byRole = () => cluster.byRole(cluster.get('m1'));

test('recover beside a running controller changes nothing, and says how to move it', async () => {
  const [controller, second] = await byRole();
  expect(await controller.pileus(['recover'])).toContain('nothing was changed');
  const refusal = await cluster.refusal(second, 'recover');
  await followAdvice('move-controller', refusal, cluster.shell(second));
  expect((await byRole())[0].name).toBe(second.name);
});

test('a ring with too few replicas gets a third', async () => {
  const [controller] = await byRole();
  await controller.pileus(['ring', 'apply', '--replicas', '2', '--wait']);
  const status = await cluster.statusWith(controller, '--replicas 3');
  await followAdvice('set-replicas', status, cluster.shell(controller));
  await cluster.untilHealthy(controller);
});

test('a member that is down beside another in maintenance is started, not removed', async () => {
  const [controller, second, third] = await byRole();
  await controller.pileus(['maintenance', 'start', third.name]);
  await Promise.all([second.powerOff(), third.powerOff()]);
  const status = await cluster.statusWith(controller, 'have no quorum');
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
  const [[controller], node] = [await byRole(), cluster.get('m4')];
  const invitation = await controller.pileus(['node', 'add', 'shelf', '--zone', '9']);
  await node.pileus(['join', / join (\S+)/.exec(invitation)?.[1] ?? '']);
  const config = join(node.data, 'node.yaml');
  await node.sh(`setsid ${node.program} run storage --config ${config} >/dev/null 2>&1 &`);
  await cluster.untilHealthy(controller);
  const shell = cluster.shell(controller);
  await followAdvice('rebalance', await cluster.statusWith(controller, 'No data is stored'), shell);
  expect((await controller.status()).devices.every(({ weight }) => weight > 0)).toBe(true);
  const refusal = await cluster.refusal(controller, 'node', 'remove', 'shelf');
  await node.powerOff();
  await controller.pileus(['ring', 'apply', '--weight', 'd1=1']);
  const status = await cluster.statusWith(controller, 'machine shelf is down');
  await followAdvice('remove-devices', refusal, shell);
  await followAdvice('storage-node-down', status, shell, { only: [1] });
  await cluster.untilHealthy(controller);
});

test('a dead member is removed, and leaves no trace in status', async () => {
  const [controller, , third] = await byRole();
  await third.powerOff();
  const status = await cluster.statusWith(controller, `node remove ${third.name}`);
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
  const refusal = await cluster.refusal(controller, 'node', 'remove', controller.name);
  await followAdvice('remove-controller', refusal, cluster.shell(controller));
  await cluster.untilHealthy(second);
});
