/** `pileus down`: stops the cloud of a data folder and waits until it has exited. */
import * as fs from 'node:fs';
import { Command } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import { signalPid } from '#common/system/processes';
import {
  type DataFolder,
  findOccupant,
  findRunningPid,
  guestsFolders,
  releaseDataFolder,
} from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { findPlane, waitsForDisk } from '#server/process/pid-files';
import { summaries } from '../summaries.ts';
import { waitWithin } from '../wait.ts';
import { type DataOptions, dataOption, folderOf, print, secondsArgument } from './options.ts';

const waitMsMax = 60_000;

interface DownOptions extends DataOptions {
  readonly all?: boolean;
  readonly timeout?: number;
}

export function downCommand(): Command {
  return new Command('down')
    .summary(summaries.down)
    .description('stop the cloud and keep its data; servers keep running unless --all is given')
    .addOption(dataOption())
    .option('--all', "also shut down this machine's servers and stop Open vSwitch and OVN")
    .option(
      '--timeout <duration>',
      'with --all: how long servers may take to shut down before they are powered off (default 60s)',
      secondsArgument(0, 3600),
    )
    .action(async (options: DownOptions) => {
      const folder = folderOf(options);
      if (options.all === true) return await stopAll(folder, (options.timeout ?? 60) * 1000);
      if (options.timeout !== undefined)
        throw new Failure(
          'invalid',
          'timeout-without-all',
          '--timeout applies to the shutdown of servers: add --all',
        );
      await stopCloud(folder);
      const guests = await countGuests(folder);
      if (guests > 0)
        print(
          `${counted(guests, 'server')} still running, with disk I/O paused until the next \`up\` (one hour at most). To stop everything: ${commandName} down --all --data ${shellWord(folder.root)}`,
        );
    });
}

const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`;

async function countGuests(folder: DataFolder): Promise<number> {
  const folders = fs.existsSync(folder.root) ? guestsFolders(folder) : [];
  if (folders.length === 0) return 0;
  const compute = await import('#compute-hooks');
  return folders.reduce((sum, path) => sum + compute.countGuests(path), 0);
}

/** A signal cannot reach a cloud in another PID namespace. */
async function findStoppable(folder: DataFolder): Promise<number | undefined> {
  if ((await findOccupant(folder)) !== 'elsewhere') return findRunningPid(folder);
  const message = `The cloud on ${folder.root} runs in another container or PID namespace. Stop that container, or run this command in it`;
  throw new Failure('conflict', 'running-elsewhere', message);
}

async function stopCloud(folder: DataFolder): Promise<void> {
  const pid = await findStoppable(folder);
  if (pid === undefined) return print(`No cloud runs on ${folder.root}.`);
  const dataPlane = findPlane(folder, 'data-plane');
  signalPid(pid, 'SIGTERM');
  const hasExited = () => findRunningPid(folder) === undefined;
  if (!(await waitWithin({ everyMs: 50, limitMs: waitMsMax }, hasExited))) {
    const facts = { pid, log: folder.path('log', 'pileus.log') };
    const message = 'The cloud has not stopped within a minute: check its log';
    throw new Failure('busy', 'still-stopping', message, { facts });
  }
  if (dataPlane !== undefined && (await waitsForDisk(dataPlane)))
    return print(
      `Stopped, but process ${dataPlane} waits for a hung disk and keeps the data folder locked. It ends when the disk answers or is detached (docs/operator/disks.md).`,
    );
  // A service manager may have started the cloud again already.
  if ((await findOccupant(folder)) === undefined) releaseDataFolder(folder);
  print('Stopped.');
}

/** Guests go first: they need the cloud's volumes to shut down cleanly. */
async function stopAll(folder: DataFolder, graceMs: number): Promise<void> {
  const guests = await countGuests(folder);
  if (guests > 0 && findRunningPid(folder) !== undefined) {
    print(`Shutting down ${counted(guests, 'server')}.`);
    try {
      await call(folder, 'stop-guests', { graceMs });
    } catch (error) {
      if (!isFailure(error)) throw error;
      throw new Failure(
        error.kind,
        'servers-not-stopped',
        `The servers could not be shut down (${error.sentence}). Stop them with \`openstack server stop\`, or power them off with \`down\` followed by \`down --all\``,
        { cause: error },
      );
    }
  }
  await stopCloud(folder);
  const { systemClock, systemRandom } = await import('#common');
  const left = await countGuests(folder);
  if (left > 0) {
    const { powerOffGuests } = await import('#compute-hooks');
    for (const path of guestsFolders(folder)) await powerOffGuests(path, systemClock);
    print(`Powered off ${counted(left, 'server')}.`);
  }
  if (!fs.existsSync(folder.path('run', 'net'))) return;
  const { tearDownNetworks } = await import('#cloud/network');
  const daemons = await tearDownNetworks(folder.path('run', 'net'), systemClock, systemRandom);
  if (daemons > 0) print(`Stopped ${counted(daemons, 'network daemon')}.`);
}
