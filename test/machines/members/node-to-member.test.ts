/** A controller and two storage nodes of release 9fb59517 become three members. In order. */
// @covers membership/nodes membership/members/joining
// @needs root namespaces procps failover

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { releasedProgram } from '../../install/upgrade/released.ts';
import { launcher } from '../../support/cloud.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import { addressBeside } from '../../support/machines/move-machines.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { followAdvice } from '../../support/printed-advice.ts';
import { S3Client } from '../../support/s3-client.ts';
import { controllerOf, untilHealthy } from '../failover/cluster-state.ts';
import { Trial } from '../failover/trial.ts';

const trial = new Trial('node-to-member', { disks: 1 });
const m = (number: number) => trial.machines.get(`m${number}`);
const configOf = (node: TestMachine) => join(node.data, 'node.yaml');
const pidOf = ({ data }: TestMachine) => findRunningPid(dataFolder(data));
const tokenIn = (output: string) => / join (pileus-\S+)/.exec(output)?.[1] ?? '';
let token = '';

/** Everything in the ring except the addresses. */
function layout() {
  const ring = loadMap(dataFolder(m(1).data))?.ring;
  return {
    devices: ring?.devices.map((one) => [one?.id, one?.zone, one?.region, one?.weight]),
    owners: ring?.rows,
  };
}
let firstLayout: ReturnType<typeof layout>;

async function startNode(node: TestMachine, program: readonly string[]): Promise<void> {
  const log = `${node.data}.out`;
  await node.sh(`${program.join(' ')} run storage --config ${configOf(node)} >${log} 2>&1 &`);
  await until(() => expect(fs.readFileSync(log, 'utf8')).toContain('is ready'));
}

async function stopNode(node: TestMachine): Promise<void> {
  await node.sh(`kill ${pidOf(node)}`);
  await until(() => expect(pidOf(node)).toBeUndefined());
}

test('the release forms a cloud with two storage nodes, which is upgraded', async () => {
  const { command } = await releasedProgram('9fb59517');
  const released = (machine: TestMachine, args: string) =>
    machine.sh(`${command.join(' ')} ${args} --data ${machine.data}`);
  fs.mkdirSync(m(1).data, { recursive: true });
  const settings = { ...lightCloud, cloud: { devices: 1, partPower: 6 } };
  fs.writeFileSync(join(m(1).data, 'settings.yaml'), JSON.stringify(settings));
  // The working tree's client of the control socket refuses so old a release.
  const { s3: keys } = JSON.parse(await released(m(1), `up --json --host ${m(1).address}`));
  for (const node of [m(2), m(3)]) {
    const invitation = await released(m(1), `node add ${node.name} --zone 7${node.name[1]}`);
    const own = `--host ${node.address} ${node.deviceOptions.join(' ')}`;
    await released(node, `join ${tokenIn(invitation)} ${own}`);
    await startNode(node, command);
  }
  await released(m(1), 'ring apply --replicas 3 --weight d2=100 --weight d3=70 --wait');
  const s3 = new S3Client(`http://${m(1).address}:8081`, keys);
  await s3.send({ method: 'PUT', path: '/kept' });
  const stored = await s3.send({ method: 'PUT', path: '/kept/old', body: 'of the release' });
  s3.close();
  expect(stored.status).toBe(200);
  await released(m(1), 'down');
  for (const node of [m(2), m(3)]) await stopNode(node);
  fs.appendFileSync(configOf(m(2)), 'settings: { cloud: { logLevel: debug } }\n');
  for (const node of [m(2), m(3)]) await startNode(node, [launcher]);
  await m(1).pileus(['up']);
  await untilHealthy([m(1)]);
  await trial.logIn();
  firstLayout = layout();
});

test('a storage node moves by a change of its settings file', async () => {
  const [old, address] = [m(3).address, addressBeside(m(3), 23)];
  await stopNode(m(3));
  await m(3).setAddress(address);
  fs.writeFileSync(configOf(m(3)), fs.readFileSync(configOf(m(3)), 'utf8').replace(old, address));
  await startNode(m(3), [launcher]);
  await untilHealthy([m(1)]);
  expect((await call(dataFolder(m(1).data), 'node-list')).at(-1)?.host).toBe(address);
});

test('status advises the conversion, and a member beside a node is refused', async () => {
  const status = await m(1).pileus(['status']);
  token = tokenIn(await followAdvice('convert-nodes', status, shellOf(trial.machines, m(1))));
  const beside = ['join', token, '--port-base', '9080', '--data', `${m(2).data}-2`];
  expect((await m(2).run([launcher, ...beside])).stderr).toContain('Storage node m2 runs at');
  await expect(m(2).pileus(['join', token, '--zone', '5'])).rejects.toThrow('keeps its name');
});

test('a join that was killed once the node had stopped is repeated', async () => {
  await m(2).sh(`${launcher} join ${token} --data ${m(2).data} >/dev/null 2>&1 &`);
  await until(() => expect(fs.existsSync(join(m(2).data, 'member-id'))).toBe(true));
  await m(2).kill();
  // The folder is left as by a kill before the last step.
  fs.rmSync(join(m(2).data, 'pileus.json'), { force: true });
  expect(await trial.object(m(1), 'meanwhile', 'served')).toBe('served');
  expect(await m(2).pileus(['join', token])).toContain('is a member of the cluster as m2');
  expect(fs.readFileSync(join(m(2).data, 'settings.local.yaml'), 'utf8')).toContain('debug');
  const again = await m(2).run([launcher, 'run', 'storage', '--config', configOf(m(2))]);
  expect(again.stderr).toContain('belongs to a member');
});

test('a running node becomes the third member, and no replica has moved', async () => {
  await trial.during('the conversion', m(1), () => m(3).pileus(['join', token]));
  await trial.settled();
  await untilHealthy(trial.machines.all);
  expect(layout()).toEqual(firstLayout);
  const { machines } = await m(3).status();
  expect(machines.map(({ kind, ifLost }) => [kind, ifLost.survives])).toEqual(
    Array(3).fill(['member', true]),
  );
});

test('the former nodes continue without the first machine', async () => {
  await m(1).powerOff();
  await until(async () => expect(await controllerOf(m(2))).not.toBe('m1'));
  await until(async () => expect(await trial.write(m(2))).toBe(201));
  expect(await trial.object(m(3), 'old')).toBe('of the release');
  await trial.expectNoLoss(m(2));
});
