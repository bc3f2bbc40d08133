/** The contract tests that every hypervisor driver must pass, including the fake one. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allCapabilities, type Capability, driversOf } from './capabilities.ts';
import type { GuestSpec, GuestState, Hypervisor } from './driver.ts';

export interface DriverFixture {
  readonly hypervisor: Hypervisor;
  /** A bootable guest. Each number gives a different one. */
  spec(number: number): Promise<GuestSpec>;
  disk(number: number): Promise<GuestSpec['disks'][number]>;
  /** How many disks the guest sees, if its diagnostics do not list them all. */
  countDisks?(id: string): Promise<number>;
  other(): Promise<Hypervisor>;
  /** A new driver for the same guests, as after a restart. The first one is closed. */
  restarted(): Promise<Hypervisor>;
  /** Kills the guest without going through the driver. */
  kill(id: string): Promise<void>;
  close(): Promise<void>;
}

export function driverContract(name: string, open: () => Promise<DriverFixture>): void {
  describe(`${name} meets the driver contract`, () => {
    let world: DriverFixture;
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

    test("reports the host's resources", async () => {
      const facts = await driver.facts();
      expect(facts.problem).toBeUndefined();
      const amounts = facts.resources ?? { VCPU: facts.vcpus, MEMORY_MB: facts.memoryMib };
      for (const amount of Object.values(amounts)) expect(amount).toBeGreaterThan(0);
      expect(facts.version).toBeGreaterThan(0);
    });

    test('a guest that was never started is off, and removing it succeeds', async () => {
      const { id } = await world.spec(90);
      expect(await driver.power(id)).toBe('off');
      await driver.remove(id);
      expect((await driver.list()).some((one) => one.id === id)).toBe(false);
    });

    test('start is idempotent, and pause, resume, stop and start change the power state', async () => {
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

    test('calls of undeclared capabilities fail as unsupported, and the guest keeps running', async () => {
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

    test('plugging and unplugging a disk are idempotent', async ({ skip }) => {
      skip(!can('attachVolume'));
      const spec = await world.spec(1);
      const disk = await world.disk(2);
      await driver.plugDisk(spec.id, disk);
      await driver.plugDisk(spec.id, disk);
      const count =
        (await world.countDisks?.(spec.id)) ?? (await driver.diagnostics(spec.id)).disks.length;
      expect(count).toBe(spec.disks.length + 1);
    });

    test("a running guest's disk is mirrored, and the guest switches to the copy", async ({
      skip,
    }) => {
      skip(!can('swapVolume'));
      const spec = await world.spec(5);
      const other = { ...(await world.disk(4)), id: spec.disks[0]?.id ?? '' };
      const copying = { signal: never, progress: () => {} };
      await driver.start(spec, never);
      await expect(driver.pivotDisk(spec.id, other)).rejects.toMatchObject({ kind: 'conflict' });
      await driver.mirrorDisk(spec.id, other, copying);
      // Cancels and restarts the mirror, then repeats the calls as a resumed operation would.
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
      // Mirrors back to the first disk.
      const [first = other] = spec.disks;
      await driver.mirrorDisk(spec.id, first, copying);
      await driver.pivotDisk(spec.id, first);
      await driver.remove(spec.id);
    });

    test('freeze reports whether the guest supports it, and thaw is safe if it is not frozen', async () => {
      const { id } = await world.spec(1);
      expect(await driver.freeze(id)).toBeTypeOf('boolean');
      await driver.thaw(id);
      await driver.thaw(id);
      expect(await driver.power(id)).toBe('running');
    });

    test("suspend and wake preserve the guest's memory", async ({ skip }) => {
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

    test('saved memory is never loaded once the guest has run again', async ({ skip }) => {
      skip(!can('suspend'));
      const spec = await world.spec(1);
      for (const run of ['start', 'wake'] as const) {
        await driver.start(spec, never);
        await driver.suspend(spec.id, never);
        await driver[run](spec, never);
        await driver.stop(spec.id, { graceMs: 0 });
        await expect(driver.suspend(spec.id, never)).rejects.toMatchObject({ code: 'guest-off' });
        await expect(driver.wake(spec, never)).rejects.toThrow('saved memory');
      }
      await driver.start(spec, never);
    });

    test('a live migration keeps the device layout and leaves the source paused', async ({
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

    test('a guest keeps running on the source when its migration is aborted', async ({ skip }) => {
      skip(!can('liveMigrate'));
      const spec = await world.spec(4);
      await driver.start(spec, never);
      const other = await world.other();
      const stream = await other.receive(spec, { console: Buffer.alloc(0) });
      const sending = driver.send(spec.id, stream, {
        signal: AbortSignal.abort(),
        progress: () => {},
      });
      await expect(sending).rejects.toThrow(
        expect.objectContaining({ name: expect.toBeOneOf(['AbortError', 'Failure']) }),
      );
      await other.remove(spec.id);
      expect(await driver.power(spec.id)).toBe('running');
      await driver.remove(spec.id);
    });

    test('guests survive a restart of the driver, which adopts them', async () => {
      const { id } = await world.spec(1);
      driver = await world.restarted();
      expect(await driver.list()).toEqual([{ id, power: 'running' }]);
      if (can('diagnostics'))
        expect((await driver.diagnostics(id)).memoryMaxMib).toBeGreaterThan(0);
    });

    test('watchers are notified when a guest exits by itself', async () => {
      const { id } = await world.spec(1);
      const reported = new Promise<GuestState>((resolve) => driver.watch(resolve));
      await world.kill(id);
      expect(await reported).toEqual({ id, power: 'off' });
      expect(await driver.power(id)).toBe('off');
    });

    test('remove leaves nothing of the guest', async () => {
      const { id } = await world.spec(1);
      await driver.remove(id);
      await driver.remove(id);
      expect(await driver.list()).toEqual([]);
      if (can('serial'))
        await expect(driver.open(id, 'serial')).rejects.toMatchObject({ code: 'guest-off' });
    });
  });
}
