/** Runs the driver contract against the fake driver behind RPC. */

import { duplexPair } from 'node:stream';
import { expect, it } from 'vitest';
import { createLogger, Failure, systemClock } from '#common';
import { until } from '#common/testing/until';
import { RpcClient, serveCalls } from '#wire';
import { driverContract } from '../drivers/driver.contract.ts';
import type { GuestDisk, GuestSpec } from '../drivers/driver.ts';
import { FakeHypervisor } from '../drivers/fake.ts';
import { RemoteHypervisor } from './remote-hypervisor.ts';
import { hypervisorCalls } from './serve-hypervisor.ts';

const idOf = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;

const diskOf = (number: number): GuestDisk => ({
  id: idOf(1000 + number),
  device: `vd${'abcdef'[number] ?? 'z'}`,
  bootIndex: undefined,
  socketPath: '/run/nbd.sock',
  exportName: `export-${number}`,
  readOnly: false,
  serial: idOf(number),
});

const specOfNumber = (number: number): GuestSpec => ({
  id: idOf(number),
  name: `guest-${number}`,
  vcpus: 1,
  memoryMib: 64,
  disks: [{ ...diskOf(0), bootIndex: 0 }],
  ports: [],
  configDrive: Buffer.from('a drive'),
});

driverContract('A hypervisor by calls', async () => {
  const log = createLogger({ level: 'silent' });
  const clock = systemClock;
  const closing: (() => void)[] = [];
  const behind = (driver: FakeHypervisor): RemoteHypervisor => {
    const [near, far] = duplexPair();
    const serving = serveCalls(far, hypervisorCalls(driver), { clock, log });
    const client = new RpcClient(near, { clock });
    closing.push(
      () => client.close(),
      () => serving.close(),
    );
    return new RemoteHypervisor(client, { clock, log });
  };
  const fake = new FakeHypervisor({ clock });
  const hypervisor = behind(fake);
  return {
    hypervisor,
    spec: async (number) => specOfNumber(number),
    disk: async (number) => diskOf(number),
    other: async () => behind(new FakeHypervisor({ clock })),
    restarted: async () => behind(fake),
    kill: async (id) => fake.endByItself(id),
    close: async () => {
      for (const close of closing) close();
    },
  };
});

it('reports an unreachable host when the watch cannot be restarted', async () => {
  const log = createLogger({ level: 'silent' });
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  let callCount = 0;
  const call = async (name: string) => {
    callCount += 1;
    // Makes the listing return just before the watch starts.
    if (name === 'watch') await systemClock.sleep(1);
    throw new Failure('unreachable', 'host-unreachable', 'The host cannot be reached');
  };
  const unhandled: unknown[] = [];
  const onUnhandled = (error: unknown) => unhandled.push(error);
  process.on('unhandledRejection', onUnhandled);
  new RemoteHypervisor({ ended, call } as unknown as RpcClient, { clock: systemClock, log });
  await until(() => expect(callCount).toBeGreaterThan(4));
  end();
  process.off('unhandledRejection', onUnhandled);
  expect(unhandled).toEqual([]);
});

it('reports guests that stop during and after an interrupted watch', async () => {
  const log = createLogger({ level: 'silent' });
  const clock = systemClock;
  const fake = new FakeHypervisor({ clock });
  const calls = hypervisorCalls(fake);
  const breaking: (() => void)[] = [];
  const [near, far] = duplexPair();
  const serving = serveCalls(
    far,
    {
      ...calls,
      watch: (args, context) => {
        const broken = new Promise<never>((_resolve, reject) =>
          breaking.push(() =>
            reject(new Failure('unreachable', 'watch-broken', 'A watch breaks off')),
          ),
        );
        return Promise.race([calls.watch?.(args, context), broken]);
      },
    },
    { clock, log },
  );
  const client = new RpcClient(near, { clock });
  const hypervisor = new RemoteHypervisor(client, { clock, log });
  const reported: string[] = [];
  hypervisor.watch(({ id, power }) => {
    if (power === 'off') reported.push(id);
  });
  for (const number of [1, 2]) await fake.start(specOfNumber(number));
  await until(() => expect(breaking.length).toBe(1));
  breaking[0]?.();
  fake.endByItself(idOf(1));
  await until(() => expect(reported).toContain(idOf(1)));
  await until(() => expect(breaking.length).toBe(2));
  fake.endByItself(idOf(2));
  await until(() => expect(reported).toContain(idOf(2)));
  client.close();
  serving.close();
});
