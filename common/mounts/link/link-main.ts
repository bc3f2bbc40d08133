/**
 * The daemon between a device and the gateways. Its argument is the device's folder. It loads all
 * its code at the start, because an upgrade may remove the program's files while it runs.
 */
import { createServer } from 'node:net';
import { systemClock as clock } from '../../clock.ts';
import { assert, messageOf } from '../../failure.ts';
import { command } from '../../nbd/protocol.ts';
import { systemNet as net } from '../../net.ts';
import { returnFreeMemory } from '../../system/free-memory.ts';
import { watchIdleMemory } from '../../system/idle-memory.ts';
import { ExportDevice } from '../export-device.ts';
import { growFileSystem } from '../file-system.ts';
import { Link, type LinkStatus } from './link.ts';
import { LinkFiles } from './link-files.ts';
import { serveLocally } from './local-export.ts';
import type { LinkRequest } from './outbox.ts';

/** nbdfuse never changes its file's size. The loop device ends where the volume does. */
const growableBytes = 2 ** 52;

const [, , folder = ''] = process.argv;
const files = new LinkFiles(folder);
const first = files.source;
assert(first !== undefined, 'a link has a source');
const { readOnly, growsAt, isSizeExact = readOnly } = first;
let knownBytes = 0;
let held: LinkRequest[] | undefined = first.holdsWrites ? [] : undefined;
let growing = Promise.resolve();

// The first call loads koffi.
returnFreeMemory();
watchIdleMemory(clock);
const link = new Link({
  net,
  clock,
  source: () => files.source ?? first,
  onStatus,
  canResend: first.mayMigrate !== true,
});
// The socket's path may be too long to bind, and the status must not appear before it listens.
process.chdir(folder);
await net.listenPrivately(
  createServer((socket) =>
    serveLocally(socket, { flags: link.flags, submit }, isSizeExact ? knownBytes : growableBytes),
  ),
  'link',
);
process.on('SIGHUP', () => link.reconnect());
process.on('SIGUSR2', () => {
  for (const request of held ?? []) link.submit(request);
  held = undefined;
});
if (!(await link.open())) process.exit(1);
const running = link.run();
process.on('SIGTERM', () => {
  link.close();
  void running.then(() => process.exit(0));
});

function submit(request: LinkRequest): void {
  const type = request.header.readUInt16BE(6);
  if (held === undefined || type === command.read || type === command.flush) link.submit(request);
  else held.push(request);
}

function onStatus(status: LinkStatus): void {
  const hasGrown = knownBytes > 0 && status.sizeBytes > knownBytes;
  knownBytes = status.sizeBytes;
  try {
    files.write('status', status);
  } catch (error) {
    // A full /run must not stop the device.
    console.error(`The status could not be written: ${messageOf(error)}`);
  }
  if (hasGrown && growsAt !== undefined) growing = growing.then(() => grow(growsAt));
}

async function grow(mountPoint: string): Promise<void> {
  const device = new ExportDevice(folder, clock);
  try {
    if (await device.grow()) await growFileSystem(device, mountPoint);
  } catch (error) {
    // Repeating the mount tries again, and shows the error.
    console.error(`${mountPoint} could not be grown: ${messageOf(error)}`);
  }
}
