/** `pileus disk …`: lists, adds, stops and replaces disks while the cloud runs. */

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { Failure } from '#common/failure';
import { commandName } from '#common/system/environment';
import type { DataFolder } from '#membership/folder/data-folder';
import type { RingDeviceStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { progressLine } from '../../progress.ts';
import { summaries } from '../../summaries.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { addCommand, removeCommand } from './disk-add.ts';
import { showCommand } from './disk-show.ts';
import { needsAttention, renderDisks, renderLoss } from './disk-text.ts';
import { allowSharedOption } from './risk-options.ts';

interface Options extends OutputOptions {
  readonly force?: boolean;
  readonly allowShared?: boolean;
  readonly wait?: boolean;
  readonly yes?: boolean;
}

const deviceArgument = 'a device of this machine, such as d2';
const pollMs = 1000;

export function diskCommand(): Command {
  const list = cloudCommand(
    'list',
    "list each device's disk: mount point, serial number and health",
  ).action(async (options: Options) => {
    const { devices } = await call(folderOf(options), 'status');
    const isCluster = new Set(devices.map(({ node }) => node)).size > 1;
    print(options.json === true ? devices : renderDisks(devices, isCluster));
    const failing = options.json === true ? undefined : devices.find(needsAttention);
    if (failing !== undefined)
      process.stderr.write(runnable(`For the cause: pileus disk show ${failing.name}\n`));
  });
  const stop = cloudCommand('stop', 'close a device so that its disk can be unmounted')
    .argument('<device>', deviceArgument)
    .option('--force', 'even if partitions lose their quorum')
    .action(async (device: string, options: Options) => {
      const stopped = await call(folderOf(options), 'disk-stop', { device, force: options.force });
      const done =
        stopped.changed === false ? `${device} was stopped already` : `Stopped ${device}`;
      const text = `${done}. Continue with \`${commandName} disk replace ${device}\` or \`${commandName} disk start ${device}\`.`;
      print(options.json === true ? stopped : runnable(text));
    });
  const start = cloudCommand('start', 'open a stopped or failed device again, on the same disk')
    .argument('<device>', deviceArgument)
    .action(async (device: string, options: Options) => {
      const started = await call(folderOf(options), 'disk-start', { device });
      const already = started.changed === false ? ' It was already, so nothing was changed.' : '';
      print(options.json === true ? started : `${device} is open.${already}`);
    });
  const commands = [
    list,
    showCommand(),
    addCommand(),
    removeCommand(),
    replaceCommand(),
    stop,
    start,
    acceptLossCommand(),
  ];
  return groupCommand('disk', summaries.disk, commands);
}

function replaceCommand(): Command {
  return cloudCommand(
    'replace',
    "put an empty disk in a device's place, and refill it from the replicas",
  )
    .argument('<device>', deviceArgument)
    .argument('[folder]', "mount point of the empty disk (default: the device's present folder)")
    .option('--wait', 'wait until the refill has finished')
    .option('--force', 'even if the old disk may hold the last replica of some data')
    .addOption(allowSharedOption())
    .action(async (device: string, path: string | undefined, options: Options) => {
      const { force, allowShared, json, wait } = options;
      const request = { device, path: path && resolve(path), force, allowShared };
      const replaced = await call(folderOf(options), 'disk-replace', request);
      const { folder, oldFolder } = replaced;
      const text = [
        `${device} now uses ${folder}.`,
        ...(oldFolder === null ? [] : [`The old data in ${oldFolder} is no longer used.`]),
        ...(wait === true ? [] : [`\`${commandName} status\` shows the refill.`]),
      ];
      print(json === true ? replaced : printableLine(runnable(text.join(' '))));
      if (wait !== true) return;
      await waitUntilRefilled(folderOf(options), device);
      // A member without a controller reports a status too, but knows nothing of the rebuild.
      await pollController(folderOf(options), 'ring-status');
      await waitUntilRefilled(folderOf(options), device);
      if (json !== true) print(`${device} is refilled.`);
    });
}

/** The refill continues if this is interrupted. */
async function waitUntilRefilled(folder: DataFolder, name: string): Promise<void> {
  await waitFor(pollMs, async (line) => {
    const { devices, lostDevices, blockedRefills = [] } = await pollController(folder, 'status');
    const device = devices.find((one) => one.name === name);
    if (device === undefined || lostDevices.includes(name) || isStuck(device)) {
      const message = `The refill of ${name} cannot finish. See \`${commandName} status\``;
      throw new Failure('unreachable', 'refill-blocked', message);
    }
    // The device's fragments are rebuilt while it catches up.
    const isComplete = device.refilled === undefined && device.catchingUp !== true;
    if (isComplete && device.state !== 'failed') return true;
    const { done = 0, partitions: total = 0 } = device.refilled ?? {};
    const blocked = blockedRefills.includes(name) ? ', which waits for devices that are down' : '';
    line.show({ what: `Refilling ${name}${blocked}:`, done, total, unit: 'steps' });
    return false;
  });
}

/** A device in any other condition may still recover by itself. */
const isStuck = ({ condition, state, lacksFragments }: RingDeviceStatus): boolean =>
  ['stopped', 'failed', 'failing', 'read-only'].includes(condition) ||
  (state === 'full' && lacksFragments === true);

function acceptLossCommand(): Command {
  return cloudCommand(
    'accept-loss',
    'continue with the surviving data after too many disks were lost',
  )
    .argument('<devices...>', 'the replaced devices that `status` names')
    .option('--yes', 'accept the loss; without this, only print what may be lost')
    .action(async (devices: string[], options: Options) => {
      const folder = folderOf(options);
      const plan = await call(folder, 'disk-accept-loss', { devices });
      if (options.json !== true) print(renderLoss(plan));
      if (options.yes !== true) {
        if (options.json === true) print(plan);
        const message = 'Nothing was changed. To accept this loss for good, add --yes';
        throw new Failure('conflict', 'not-confirmed', message);
      }
      const line = progressLine();
      const request = { devices, confirmed: true };
      const accepted = await call(folder, 'disk-accept-loss', request, {
        onProgress: line.show,
      }).finally(line.end);
      const text = `Accepted. ${accepted.devices.join(', ')} are in service with the surviving data.`;
      print(options.json === true ? accepted : text);
    });
}
