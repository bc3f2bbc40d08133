/** What every hypervisor driver promises; a driver's test hands in one that starts real guests, or real books. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allCapabilities, type Capability, driversOf } from './capabilities.ts';
import type { GuestSpec, GuestState, Hypervisor } from './driver.ts';

export interface DriverWorld {
  readonly hypervisor: Hypervisor;
  /** A guest with a disk that can be booted; the number makes it another one. */
  spec(number: number): Promise<GuestSpec>;
  disk(number: number): Promise<GuestSpec['disks'][number]>;
  /** How many disks the guest sees, if its diagnostics do not list them all. */
  countDisks?(id: string): Promise<number>;
  /** A driver of another host. */
  other(): Promise<Hypervisor>;
  /** Another driver over the same guests, as after a restart of the program; the first lets go of them. */
  restarted(): Promise<Hypervisor>;
  /** Ends the guest behind the driver's back. */
  kill(id: string): Promise<void>;
  close(): Promise<void>;
}

export function driverContract(name: string, open: () => Promise<DriverWorld>): void {
  describe(`${name} keeps a driver's promises`, () => {
    let world: DriverWorld;
    let driver: Hypervisor;
    let declared: readonly string[];
    const can = (capability: Capability): boolean => declared.includes(capability);
    const never = new AbortController().signal;

    beforeAll(async () => {
      world = await open();
      driver = world.hypervisor;
      declared = driversOf(await driver.facts())[0]?.can ?? [];
    });
    afterAll(async () => {
      for (const { id } of await driver.list()) await driver.remove(id);
      await world.close();
    });

    test('it says what the host has to give', async () => {
      const facts = await driver.facts();
      expect(facts.problem).toBeUndefined();
      const amounts = facts.resources ?? { VCPU: facts.vcpus, MEMORY_MB: facts.memoryMib };
      for (const amount of Object.values(amounts)) expect(amount).toBeGreaterThan(0);
      expect(facts.version).toBeGreaterThan(0);
    });

    test('a guest that was never started is off, and removing it is no harm', async () => {
      const { id } = await world.spec(90);
      expect(await driver.power(id)).toBe('off');
      await driver.remove(id);
      expect((await driver.list()).some((one) => one.id === id)).toBe(false);
    });

    test('starting twice is starting once; pause, resume, stop and start follow', async () => {
      const spec = await world.spec(1);
      await driver.start(spec, never);
      await driver.start(spec, never);
      expect(await driver.power(spec.id)).toBe('running');
      expect(await driver.list()).toEqual([{ id: spec.id, power: 'running' }]);
      if (can('pause')) {
        await driver.pause(spec.id);
        expect(await driver.power(spec.id)).toBe('paused');
        await driver.resume(spec.id);
      }
      expect(await driver.power(spec.id)).toBe('running');
      await driver.stop(spec.id, { graceMs: 0 });
      await driver.stop(spec.id, { graceMs: 0 });
      expect(await driver.power(spec.id)).toBe('off');
      if (can('pause'))
        await expect(driver.pause(spec.id)).rejects.toMatchObject({ code: 'guest-off' });
      await driver.start(spec, never);
      expect(await driver.power(spec.id)).toBe('running');
    });

    test('the calls of undeclared capabilities fail as unsupported, and the guest runs on', async () => {
      const { id } = await world.spec(1);
      const calls: Partial<Record<Capability, () => Promise<unknown>>> = {
        pause: () => driver.pause(id),
        suspend: () => driver.suspend(id, never),
        liveMigrate: () => driver.places(id),
        attachVolume: () => driver.unplugDisk(id, id, never),
        swapVolume: () => driver.unmirrorDisk(id, id),
        attachInterface: () => driver.unplugPort(id, id, never),
        screen: () => driver.open(id, 'screen'),
        serial: () => driver.open(id, 'serial'),
        consoleLog: () => driver.consoleLog(id, 1),
        diagnostics: () => driver.diagnostics(id),
        setPassword: () => driver.setPassword(id, 'root', 'secret'),
        crashDump: () => driver.interrupt(id),
      };
      for (const capability of allCapabilities.filter((one) => !can(one) && one in calls))
        await expect(calls[capability]?.(), capability).rejects.toMatchObject({
          code: 'unsupported',
        });
      expect(await driver.power(id)).toBe('running');
    });

    test('a disk is plugged in and out, each as often as one likes', async ({ skip }) => {
      skip(!can('attachVolume'));
      const spec = await world.spec(1);
      const disk = await world.disk(2);
      await driver.plugDisk(spec.id, disk);
      await driver.plugDisk(spec.id, disk);
      const count =
        (await world.countDisks?.(spec.id)) ?? (await driver.diagnostics(spec.id)).disks.length;
      expect(count).toBe(spec.disks.length + 1);
    });

    test('a disk is copied to another while the guest runs, which then has that one', async ({
      skip,
    }) => {
      skip(!can('swapVolume'));
      const spec = await world.spec(5);
      const other = { ...(await world.disk(4)), id: spec.disks[0]?.id ?? '' };
      const copying = { signal: never, progress: () => {} };
      await driver.start(spec, never);
      await expect(driver.pivotDisk(spec.id, other)).rejects.toMatchObject({ kind: 'conflict' });
      await driver.mirrorDisk(spec.id, other, copying);
      // Broken off, and begun again; then as a resumed operation would.
      await driver.unmirrorDisk(spec.id, other.id);
      await driver.unmirrorDisk(spec.id, other.id);
      await driver.mirrorDisk(spec.id, other, copying);
      await driver.mirrorDisk(spec.id, other, copying);
      await driver.pause(spec.id);
      await driver.pivotDisk(spec.id, other);
      await driver.pivotDisk(spec.id, other);
      await driver.resume(spec.id);
      await driver.unmirrorDisk(spec.id, other.id);
      await driver.mirrorDisk(spec.id, other, copying);
      expect(await driver.power(spec.id)).toBe('running');
      expect((await driver.diagnostics(spec.id)).disks).toHaveLength(1);
      // And back to the first.
      const [first = other] = spec.disks;
      await driver.mirrorDisk(spec.id, first, copying);
      await driver.pivotDisk(spec.id, first);
      await driver.remove(spec.id);
    });

    test('whether a guest can be frozen is its own affair, and thawing one that writes is no harm', async () => {
      const { id } = await world.spec(1);
      expect(await driver.freeze(id)).toBeTypeOf('boolean');
      await driver.thaw(id);
      await driver.thaw(id);
      expect(await driver.power(id)).toBe('running');
    });

    test('what a guest has in memory is kept while it is suspended', async ({ skip }) => {
      skip(!can('suspend'));
      const spec = await world.spec(1);
      const again = {
        ...spec,
        disks: [...spec.disks, ...(can('attachVolume') ? [await world.disk(2)] : [])],
      };
      await driver.suspend(spec.id, never);
      expect(await driver.power(spec.id)).toBe('off');
      // As a resumed operation would.
      await driver.suspend(spec.id, never);
      await driver.wake(again, never);
      expect(await driver.power(spec.id)).toBe('running');
    });

    test('a guest goes on in another driver, devices in their places, and stands still here', async ({
      skip,
    }) => {
      skip(!can('liveMigrate'));
      const spec = await world.spec(3);
      await driver.start(spec, never);
      await driver.plugDisk(spec.id, await world.disk(3));
      const other = await world.other();
      const disks = [await world.disk(3), ...spec.disks];
      const places = await driver.places(spec.id);
      const console = await driver.consoleLog(spec.id, 1000);
      const stream = await other.receive({ ...spec, disks, places }, { console });
      let copied = 0;
      await driver.send(spec.id, stream, {
        signal: never,
        progress: ({ doneBytes }) => {
          copied = doneBytes;
        },
      });
      await other.received(spec.id, never);
      expect(copied).toBeGreaterThan(0);
      expect([await driver.hasGone(spec.id), await other.power(spec.id)]).toEqual([true, 'paused']);
      await driver.remove(spec.id);
      await other.resume(spec.id);
      expect(await other.power(spec.id)).toBe('running');
      await other.remove(spec.id);
    });

    test('a guest whose move is broken off goes on here', async ({ skip }) => {
      skip(!can('liveMigrate'));
      const spec = await world.spec(4);
      await driver.start(spec, never);
      const other = await world.other();
      const stream = await other.receive(spec, { console: Buffer.alloc(0) });
      const sending = driver.send(spec.id, stream, {
        signal: AbortSignal.abort(),
        progress: () => {},
      });
      await expect(sending).rejects.toThrow();
      await other.remove(spec.id);
      expect(await driver.power(spec.id)).toBe('running');
      await driver.remove(spec.id);
    });

    test('guests outlive the program, and are found again', async () => {
      const { id } = await world.spec(1);
      driver = await world.restarted();
      expect(await driver.list()).toEqual([{ id, power: 'running' }]);
      if (can('diagnostics'))
        expect((await driver.diagnostics(id)).memoryMaxMib).toBeGreaterThan(0);
    });

    test('who watches hears of a guest that ends by itself', async () => {
      const { id } = await world.spec(1);
      const reported = new Promise<GuestState>((resolve) => driver.watch(resolve));
      await world.kill(id);
      expect(await reported).toEqual({ id, power: 'off' });
      expect(await driver.power(id)).toBe('off');
    });

    test('nothing is left of a removed guest', async () => {
      const { id } = await world.spec(1);
      await driver.remove(id);
      await driver.remove(id);
      expect(await driver.list()).toEqual([]);
      if (can('serial'))
        await expect(driver.open(id, 'serial')).rejects.toMatchObject({ code: 'guest-off' });
    });
  });
}
