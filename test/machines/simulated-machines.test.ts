/** The faults and delays that the other tests rely on are real. */
// @covers cli/testbed
// @needs root namespaces procps nftables e2fsprogs iputils-ping vde2

import * as fs from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestMachines } from '../support/machines/test-machines.ts';

let machines: TestMachines;

beforeAll(async () => {
  machines = await TestMachines.start('simulated', { regions: 3, disks: 1, diskMib: 64 });
});
afterAll(() => machines?.remove());

async function roundTripMs(from: string, address: string): Promise<number | undefined> {
  const { stdout } = await machines.get(from).run(['ping', '-c4', '-i0.2', '-W1', address]);
  expect(stdout).not.toContain('DUP');
  const shortest = / = ([\d.]+)\//.exec(stdout)?.[1];
  return shortest === undefined ? undefined : Number(shortest);
}

test('regions are 100 ms apart, and each link can be cut', async () => {
  const [second, third] = [machines.get('m2').address, machines.get('m3').address];
  // wirefilter counts whole milliseconds, so each direction can be up to one early.
  expect(await roundTripMs('m1', second)).toBeGreaterThanOrEqual(98);
  expect(await roundTripMs('m3', machines.testAddress)).toBeDefined();
  expect(machines.sent(1, 2).bytes).toBeGreaterThanOrEqual(4 * 84);
  machines.setLink(1, 2, 'down');
  expect(await roundTripMs('m1', second)).toBeUndefined();
  expect(await roundTripMs('m1', third)).toBeDefined();
  machines.setLink(1, 2, 'up');
  expect(await roundTripMs('m1', second)).toBeDefined();
});

test.each(['both', 'inbound', 'outbound'] as const)('a cut drops packets: %s', async (cut) => {
  await machines.get('m1').cut(cut);
  expect(await roundTripMs('m1', machines.testAddress)).toBeUndefined();
  await machines.get('m1').heal();
  expect(await roundTripMs('m1', machines.testAddress)).toBeDefined();
});

test('a power cut ends processes, and loses memory and unsynced writes', async () => {
  const machine = machines.get('m2');
  await machine.sh(`setsid sleep 600 >/dev/null 2>&1 </dev/null & echo a > /dev/shm/memory
    cd m2-1; echo synced > file; sync file .; echo unsynced >> file`);
  const [pid] = machine.processes();
  expect(machine.usage()).toMatchObject([{ name: 'sleep' }]);
  await machine.powerOff();
  expect(fs.existsSync(`/proc/${pid}/ns/uts`)).toBe(false);
  await machine.powerOn();
  expect(await machine.sh('hostname; ls /dev/shm; cat m2-1/file')).toBe('m2\nsynced\n');
});
