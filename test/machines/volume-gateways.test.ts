/** Real NBD clients on three members, while the machine that holds their volume fails. */
// @covers block-gateway/routing block-gateway/volumes/holder
// @needs root namespaces procps images libnbd-bin nftables python3-libnbd

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { runOk } from '../support/cloud.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';

const mib = 2 ** 20;
let machines: TestMachines;

beforeAll(async () => {
  machines = await TestMachines.start('volume-gateways');
  await machines.formCluster({ cloud: { partPower: 6 } }, ['--only', 'storage']);
}, 600_000);
afterAll(() => machines?.remove());

const controller = () => dataFolder(machines.get('m1').data);
const nbdsh = (...args: string[]) => runOk('/usr/bin/python3', ['-m', 'nbd', ...args]);

/** Returns its address at each machine. */
async function createVolume(name: string, ...options: string[]): Promise<(machine: string) => URL> {
  onTestFailed(() => console.log(`logs: ${machines.keepLogs()}`));
  const create = ['volume', 'create', '--name', name, '--size', '64MiB', '--export', '--json'];
  return addressesOf(JSON.parse(await machines.get('m1').pileus([...create, ...options])));
}

function addressesOf({ nbd = '' }: { readonly nbd?: string }): (machine: string) => URL {
  return (machine) => Object.assign(new URL(nbd), { hostname: machines.get(machine).address });
}

/** A QEMU that stays connected, and never flushes by itself. */
function connect({ hostname, port, pathname }: URL) {
  const image = `driver=nbd,server.type=inet,server.host=${hostname},server.port=${port},export=${pathname.slice(1)},reconnect-delay=120`;
  const child = spawn('qemu-io', ['-t', 'writeback', '--image-opts', image]);
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      output += text;
    });
  return async (command: string) => {
    output = '';
    child.stdin.write(`${command}\n`);
    await until(() => expect(output).toMatch(/ops\/sec|failed|can't/), { timeoutMs: 90_000 });
    expect(output).not.toMatch(/failed|can't/);
  };
}

async function allUp(): Promise<void> {
  const states = async () =>
    (await machines.get('m1').status()).machines?.map(({ state }) => state);
  await until(async () => expect(await states()).toEqual(['up', 'up', 'up']), {
    timeoutMs: 120_000,
  });
}

test('calls and clients at other members reach the holder', async () => {
  const volume = 'routed';
  const at = await createVolume(volume);
  const holder = connect(at('m2'));
  await holder('write -P 1 0 20M');
  expect(await call(controller(), 'volume-show', { volume })).toMatchObject({
    durability: 'replicated',
    holder: 'm2',
  });
  const { id } = await call(controller(), 'volume-snapshot', { volume });
  await holder('write -P 2 1M 4k');
  await call(controller(), 'volume-extend', { volume, size: 128 * mib });
  const clone = addressesOf(await call(controller(), 'volume-clone', { volume, name: 'clone' }));
  await connect(clone('m3'))('read -P 2 1M 4k');
  await expect(call(controller(), 'volume-delete', { volume, cascade: true })).rejects.toThrow(
    'cannot be deleted',
  );

  const relayed = connect(at('m3'));
  await relayed('read -P 1 2M 18M');
  await relayed('write -P 3 100M 20M');
  await holder('read -P 2 1M 4k');
  const { pskIdentity, pskKey } = await call(controller(), 'volume-attach', { volume });
  const keys = join(machines.folder, 'keys.psk');
  fs.writeFileSync(keys, `${pskIdentity}:${pskKey}\n`);
  const overTls = `nbds://${pskIdentity}@${at('m1').host}/?tls-psk-file=${keys}`;
  const map = await runOk('nbdinfo', [`--map=qemu:dirty-bitmap:${id}`, overTls]);
  expect(map).toMatch(/1048576 +4096 +1 +dirty/);
  expect(map).toMatch(/104857600 +20971520 +1 +dirty/);
});

type Step = (machine: TestMachine) => unknown;

test.each<[string, string, Step, Step]>([
  ['frozen', 'm3', (machine) => machine.freeze(), (machine) => machine.thaw()],
  ['cut off', 'm3', (machine) => machine.cut(), (machine) => machine.heal()],
  ['cut off one way', 'm1', (machine) => machine.cut('inbound'), (machine) => machine.heal()],
  ['without power', 'm1', (machine) => machine.powerOff(), (machine) => machine.boot()],
])('no write is lost when the holder is %s (%s)', async (fault, name, fail, repair) => {
  await allUp();
  const at = await createVolume(fault, '--encrypt', 'operator');
  const [direct, victim] = [connect(at(name)), machines.get(name)];
  await direct('write -P 1 0 4k');
  const relayed = connect(at('m2'));
  await relayed('write -P 2 1M 4k');
  // This volume keeps its writer, and a reader makes another member take it over.
  const other = await createVolume(`${fault}, one writer`);
  const writer = connect(other(name));
  await writer('write -P 5 0 4k');
  const reader = connect(other('m2'));
  await fail(victim);
  const failedMs = performance.now();
  try {
    await relayed('write -P 3 2M 4k');
    const pauseMs = Math.round(performance.now() - failedMs);
    console.log(`holder ${fault}: writes paused for ${pauseMs} ms`);
    await relayed('read -P 1 0 4k');
    await relayed('read -P 2 1M 4k');
    await reader('read -P 5 0 4k');
  } finally {
    await repair(victim);
  }
  await writer('write -P 6 1M 4k');
  await reader('read -P 6 1M 4k');
  // The read makes the first client reconnect. The second client has superseded its old connection.
  await direct('read -P 3 2M 4k');
  await direct('write -P 4 3M 4k');
  await relayed('read -P 4 3M 4k');
});

test('with a machine down, volumes are deleted and one that was created as local is taken over', async () => {
  await allUp();
  const [used, local] = [
    await createVolume('used'),
    await createVolume('local', '--durability', 'local'),
  ];
  for (const at of [used, local]) await connect(at('m3'))('write -P 1 0 4k');
  await machines.get('m3').powerOff();
  await expect(call(controller(), 'volume-delete', { volume: 'used' })).rejects.toThrow(
    'may only be idle',
  );
  for (const volume of ['used', 'clone', 'routed']) {
    await call(controller(), 'volume-release', { volume });
    for (const { id } of await call(controller(), 'volume-attachments', { volume }))
      await call(controller(), 'volume-detach', { volume, attachment: id });
    await call(controller(), 'volume-delete', { volume, cascade: true, now: true });
  }
  await nbdsh('-u', local('m2').href, '-c', 'assert h.pread(4096, 0) == bytes([1]) * 4096');
  await machines.get('m3').boot();
});
