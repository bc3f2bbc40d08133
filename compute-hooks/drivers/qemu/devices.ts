/** Lists, hot-plugs, unplugs and resizes a guest's devices through its monitor. */

import * as fs from 'node:fs';
import { type Clock, Failure, isFailure, pollUntil, retry } from '#common';
import { runTool } from '#common/system/tools';
import type { DeviceLayout, GuestDisk, GuestPort } from '../driver.ts';
import { blockDevice, diskDevice, diskName, nodeOf } from './arguments.ts';
import { hasPaddedMemory } from './dirty-tracking.ts';
import type { Monitor } from './monitor.ts';
import {
  bridgeId,
  bridgeModel,
  bridgeSlot,
  freeSlots,
  hasBridge,
  slotProperties,
} from './slots.ts';

export async function hasDevice(monitor: Monitor, name: string): Promise<boolean> {
  return (await deviceNames(monitor)).includes(name);
}

/** Whether the guest has migrated away and has not been resumed here. */
export async function hasMigratedAway(monitor: Monitor): Promise<boolean> {
  const { status } = (await monitor.run('query-status')) as { status: string };
  return status === 'postmigrate' || status === 'finish-migrate';
}

/** The machine type and slots. Not from `query-pci`, which is wrong before the firmware runs. */
export async function deviceLayoutOf(monitor: Monitor): Promise<DeviceLayout> {
  const type = await monitor.run('qom-get', { path: '/machine', property: 'type' });
  const places: Record<string, string> = { machine: String(type).replace(/-machine$/, '') };
  if (await hasPaddedMemory(monitor)) places.memory = 'padded';
  if ((await peripheralNames(monitor)).includes(bridgeId)) places.bridge = bridgeModel;
  for (const name of await deviceNames(monitor)) {
    const slot = await slotOf(monitor, name);
    if (slot !== undefined) places[name] = slot;
  }
  return places;
}

async function slotOf(monitor: Monitor, name: string): Promise<string | undefined> {
  const path = `/machine/peripheral/${name}`;
  const bus = String(await monitor.run('qom-get', { path, property: 'parent_bus' }));
  if (!bus.endsWith(`/${bridgeId}`)) return /\/(slot\d+)\//.exec(bus)?.[1];
  // The low three bits are the function.
  return bridgeSlot(Number(await monitor.run('qom-get', { path, property: 'addr' })) >> 3);
}

// As long as in Nova, because a booting guest reacts late.
const unplugMs = 160_000;

export async function plug(monitor: Monitor, name: string, device: object): Promise<void> {
  if (await hasDevice(monitor, name)) return;
  const places = await deviceLayoutOf(monitor);
  const [slot] = freeSlots(places);
  if (slot === undefined)
    throw new Failure(
      'conflict',
      'slots-full',
      hasBridge(places)
        ? 'The server has no free PCI slot. Detach a volume or port first'
        : 'The server has no free PCI slot, because an earlier release started it with fewer. Hard reboot it to get more, or detach a volume or port',
    );
  await monitor.run('device_add', { ...device, ...slotProperties(slot) });
}

export async function nodeNames(monitor: Pick<Monitor, 'run'>): Promise<string[]> {
  const nodes = await monitor.run('query-named-block-nodes', { flat: true });
  return (nodes as { readonly 'node-name': string }[]).map((node) => node['node-name']);
}

export async function plugDisk(monitor: Monitor, disk: GuestDisk): Promise<void> {
  if (!(await nodeNames(monitor)).includes(nodeOf(disk.id)))
    await monitor.run('blockdev-add', blockDevice(disk));
  await plug(monitor, diskName(disk.id), diskDevice(disk));
}

/** Repeats the request, because a booting guest misses it. */
export async function unplug(
  monitor: Monitor,
  name: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  let round = 0;
  const outcome = await pollUntil({ clock, everyMs: 50, limitMs: unplugMs }, async () => {
    if (!(await hasDevice(monitor, name))) return 'released';
    if (signal.aborted) return 'aborted';
    // QEMU refuses the request while an earlier one is pending, which is harmless.
    if (round++ % 50 === 0) await whileRunning(() => monitor.run('device_del', { id: name }));
    return false;
  });
  if (outcome === 'released') return;
  throw new Failure(
    'busy',
    'unplug-refused',
    'The guest did not release the device. Stop using it in the guest, or stop the server, and detach it again',
  );
}

/** A guest that started without ports may be outside the taps' network namespace. */
export async function checkNetworkNamespace(
  pid: number | undefined,
  { enter }: GuestPort,
): Promise<void> {
  const stdout = await runTool([...enter, 'readlink', '/proc/self/ns/net']);
  if (stdout.trim() === fs.readlinkSync(`/proc/${pid}/ns/net`)) return;
  throw new Failure(
    'conflict',
    'started-without-ports',
    'A port cannot be hot-plugged into a server that started without one. Stop the server, attach the port, and start it again',
  );
}

const resizeMs = 20_000;
const resizeEveryMs = 50;

/**
 * NBD reports the size only on connect, and QEMU reconnects only for its next request. So this
 * triggers a read, and retries the resize until QEMU has the new size.
 */
export async function resizeDisk(
  monitor: Monitor,
  { diskId, node }: { readonly diskId: string; readonly node: string },
  sizeBytes: number,
  clock: Clock,
): Promise<void> {
  const read = `qemu-io -d ${diskName(diskId)}/virtio-backend "aio_read -q 0 512"`;
  await monitor.run('human-monitor-command', { 'command-line': read });
  const untilMs = clock.monotonicMs() + resizeMs;
  const isRetryable = (error: unknown) =>
    isFailure(error, 'conflict') && clock.monotonicMs() <= untilMs;
  const pause = { firstMs: resizeEveryMs, maxMs: resizeEveryMs };
  await retry({ clock, ...pause, attemptsMax: Infinity, isRetryable }, () =>
    monitor.run('block_resize', { 'node-name': node, size: sizeBytes }),
  );
}

async function deviceNames(monitor: Monitor): Promise<string[]> {
  return (await peripheralNames(monitor)).filter((name) => /^(disk|port)-/.test(name));
}

async function peripheralNames(monitor: Monitor): Promise<string[]> {
  const entries = (await monitor.run('qom-list', { path: '/machine/peripheral' })) as {
    readonly name: string;
  }[];
  return entries.map(({ name }) => name);
}

export async function ignoreMissingDevice(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error, 'missing') && !isFailure(error, 'conflict')) throw error;
  }
}

/** Ignores the failure if the guest has exited or the request is already pending. */
export async function whileRunning(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error, 'closed') && !isFailure(error, 'conflict')) throw error;
  }
}
