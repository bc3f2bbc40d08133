/** Crashes of a real switch between two guests, which are network namespaces. */
// @needs root networks iputils-ping
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { type Guest, Lab } from '../testing/lab.ts';
import { ensureAll } from './central.ts';
import { prepareDatabase } from './databases.ts';
import { tapOf } from './names.ts';
import { HostSwitch } from './switch.ts';

const lab = new Lab(`d${process.pid.toString(36)}`);
const [namespace] = lab.twoHosts();
const folder = join(lab.folder, 'host');
const host = new HostSwitch({
  folder,
  namespace,
  hostname: namespace,
  tag: lab.tag,
  central: join(folder, 'none'),
  clock: systemClock,
});
/** Without ovn-controller, the bridge acts as a learning switch. */
const [database, vswitchd] = host.daemons;
const daemons = [database, vswitchd].filter((one) => one !== undefined);
let guests: Guest[] = [];

beforeAll(async () => {
  fs.mkdirSync(folder);
  const schema = '/usr/share/openvswitch/vswitch.ovsschema';
  await prepareDatabase({ file: join(folder, 'conf.db'), schema });
  await ensureAll(daemons);
  await host.configure(['add-br', 'br', '--', 'set', 'Bridge', 'br', 'datapath_type=netdev']);
  const ports = [1, 2].map((at) => ({
    id: `${at}`.repeat(8),
    macAddress: `02:00:00:00:00:0${at}`,
    address: `10.7.0.${at}`,
  }));
  guests = ports.map((port) => lab.guest(`g${port.id[0]}`, namespace, port));
  for (const [at, { id, address }] of ports.entries()) {
    const device = tapOf(id);
    execFileSync('ip', ['-n', namespace, 'link', 'set', device, 'up']);
    await host.configure(['add-port', 'br', device]);
    await guests[at]?.run(`ip address add ${address}/24 dev eth0`);
  }
});

afterAll(async () => {
  for (const daemon of [...daemons].reverse()) await daemon.stop();
  lab.close();
});

const talk = async () => (await guests[0]?.reaches('10.7.0.2', 1)) === true;

/** Crashes the switch so often that its monitor delays the restart. */
async function crashed(): Promise<void> {
  const log = () => fs.readFileSync(join(folder, 'vswitchd.log'), 'utf8');
  const before = log().length;
  await until(() => {
    const running = vswitchd?.pid;
    if (running !== undefined) process.kill(running, 'SIGABRT');
    return running === undefined && log().includes('waiting until 10 seconds', before);
  });
}

test('the monitor restarts a crashed switch, and traffic resumes', async () => {
  await until(talk);
  const before = vswitchd?.pid ?? 0;
  process.kill(before, 'SIGABRT');
  await until(async () => ![before, undefined].includes(vswitchd?.pid));
  await until(talk);
});

test('ensure restarts the switch when its monitor delays after a second crash', async () => {
  await crashed();
  await until(async () => (await vswitchd?.ensure()) === 'started');
  await until(talk);
});

test('a daemon can be stopped while its monitor delays the restart', async () => {
  await crashed();
  await vswitchd?.stop();
  expect(await vswitchd?.ensure()).toBe('started');
});
