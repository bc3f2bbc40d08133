/**
 * The drivers of one host as one hypervisor. They share the host's processors, memory, switch and
 * lease. A driver owns the guests that have a directory in its folder, and is loaded when it first
 * has one.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';
import { type DriverDetails, qemuDriver } from './capabilities.ts';
import type { GuestSpec, GuestState, Hypervisor } from './driver.ts';
import { guestsIn } from './qemu/processes.ts';

export interface OfferedDriver {
  readonly facts: DriverDetails;
  /** The driver creates `ID/` in it before anything else of a guest, and removes that last. */
  readonly folder: string;
  open(): Promise<Hypervisor>;
}

/** The first driver is loaded at once, and describes the host. */
export async function openDriverSet(
  first: OfferedDriver,
  others: readonly OfferedDriver[],
): Promise<Hypervisor> {
  const offered = [first, ...others];
  const listeners = new Set<(state: GuestState) => void>();
  const loaded = new Map<OfferedDriver, Promise<Hypervisor>>();

  function load(driver: OfferedDriver): Promise<Hypervisor> {
    return loaded.getOrInsertComputed(driver, () =>
      driver.open().then(
        (opened) => {
          opened.watch((state) => {
            for (const listener of listeners) listener(state);
          });
          return opened;
        },
        (error: unknown) => {
          loaded.delete(driver);
          throw error;
        },
      ),
    );
  }

  function named({ driver = qemuDriver.name }: GuestSpec): Promise<Hypervisor> {
    const match = offered.find(({ facts }) => facts.name === driver);
    if (match !== undefined) return load(match);
    throw new Failure(
      'conflict',
      'driver-missing',
      `The server's host no longer has the ${driver} driver. Add it to the setting compute.drivers`,
    );
  }

  const main = await load(first);
  return {
    ...guestCalls((id) =>
      load(others.find(({ folder }) => fs.existsSync(join(folder, id))) ?? first),
    ),
    start: async (spec, signal) => (await named(spec)).start(spec, signal),
    wake: async (spec, signal) => (await named(spec)).wake(spec, signal),
    receive: async (spec, before) => (await named(spec)).receive(spec, before),
    facts: async () => ({ ...(await main.facts()), drivers: offered.map(({ facts }) => facts) }),
    list: async () => {
      const used = [first, ...others.filter(({ folder }) => guestsIn(folder).length > 0)];
      return (await Promise.all(used.map(async (driver) => (await load(driver)).list()))).flat();
    },
    watch: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    close: async () => {
      for (const driver of loaded.values()) await (await driver).close();
    },
  };
}

const guestCalls = (
  ownerOf: (id: string) => Promise<Hypervisor>,
): Omit<Hypervisor, 'start' | 'wake' | 'receive' | 'facts' | 'list' | 'watch' | 'close'> => ({
  power: async (...call) => (await ownerOf(call[0])).power(...call),
  stop: async (...call) => (await ownerOf(call[0])).stop(...call),
  askReboot: async (...call) => (await ownerOf(call[0])).askReboot(...call),
  pause: async (...call) => (await ownerOf(call[0])).pause(...call),
  resume: async (...call) => (await ownerOf(call[0])).resume(...call),
  suspend: async (...call) => (await ownerOf(call[0])).suspend(...call),
  places: async (...call) => (await ownerOf(call[0])).places(...call),
  received: async (...call) => (await ownerOf(call[0])).received(...call),
  send: async (...call) => (await ownerOf(call[0])).send(...call),
  hasGone: async (...call) => (await ownerOf(call[0])).hasGone(...call),
  uefiVariables: async (...call) => (await ownerOf(call[0])).uefiVariables(...call),
  remove: async (...call) => (await ownerOf(call[0])).remove(...call),
  plugDisk: async (...call) => (await ownerOf(call[0])).plugDisk(...call),
  unplugDisk: async (...call) => (await ownerOf(call[0])).unplugDisk(...call),
  resizeDisk: async (...call) => (await ownerOf(call[0])).resizeDisk(...call),
  mirrorDisk: async (...call) => (await ownerOf(call[0])).mirrorDisk(...call),
  pivotDisk: async (...call) => (await ownerOf(call[0])).pivotDisk(...call),
  unmirrorDisk: async (...call) => (await ownerOf(call[0])).unmirrorDisk(...call),
  plugPort: async (...call) => (await ownerOf(call[0])).plugPort(...call),
  unplugPort: async (...call) => (await ownerOf(call[0])).unplugPort(...call),
  consoleLog: async (...call) => (await ownerOf(call[0])).consoleLog(...call),
  open: async (...call) => (await ownerOf(call[0])).open(...call),
  diagnostics: async (...call) => (await ownerOf(call[0])).diagnostics(...call),
  setPassword: async (...call) => (await ownerOf(call[0])).setPassword(...call),
  freeze: async (...call) => (await ownerOf(call[0])).freeze(...call),
  thaw: async (...call) => (await ownerOf(call[0])).thaw(...call),
  interrupt: async (...call) => (await ownerOf(call[0])).interrupt(...call),
});
