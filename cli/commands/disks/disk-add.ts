/** `pileus disk add` and `pileus disk remove`. */

import * as fs from 'node:fs';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import type { DiskAddition } from '#membership/call-types';
import { isKeyExported } from '#membership/folder/data-disk-markers';
import type { DataFolder } from '#membership/folder/data-folder';
import { linkedDevices } from '#membership/folder/link-device';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { keyExportAdvice } from '../../status-summary.ts';
import { cloudCommand, folderOf, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { waitForRingChange } from '../ring/ring-change.ts';
import { renderRingPlan } from '../ring/ring-text.ts';
import { allowSharedOption, forceOption } from './risk-options.ts';

interface Options extends OutputOptions {
  readonly wait?: boolean;
  readonly force?: boolean;
  readonly allowShared?: boolean;
}

const waitHelp = 'wait until the data has moved';
const following = () =>
  runnable('The data moves in the background. Follow it with `pileus ring status`.');

export function addCommand(): Command {
  const about =
    'add disks and move data to them, out of the data folder if they suffice; also takes in a disk of this cluster that was moved';
  return cloudCommand('add', about)
    .summary('add disks, and move data to them online')
    .argument('<folders...>', 'the mount points of the disks')
    .option('--wait', waitHelp)
    .addOption(allowSharedOption())
    .addOption(forceOption())
    .action(async (folders: string[], options: Options) => {
      const paths = folders.map((path) => resolve(path));
      const { allowShared, force } = options;
      const added = await call(folderOf(options), 'disk-add', { paths, allowShared, force });
      print(options.json === true ? added : renderAddition(added));
      if (added.plan === null) return;
      const folder = folderOf(options);
      if (options.json !== true && findMemberId(folder) === undefined && !isKeyExported(folder))
        print(`\n${runnable(keyExportAdvice)}\n`);
      if (options.wait === true) await waitForRingChange(options, { isQuiet: options.json });
      else if (options.json !== true) print(following());
    });
}

const stateTexts = {
  new: 'is the new device',
  found: 'has kept the data of',
  'in use': 'is already',
};

function renderAddition({ disks, trialDevices, plan }: DiskAddition): string {
  const lines = disks.map(({ device, folder, state }) =>
    printableLine(`${folder} ${stateTexts[state]} ${device}.`),
  );
  if (plan === null) return lines.join('\n');
  const fate = plan.kept_because
    ? `stay in use, because ${plan.kept_because}`
    : 'are emptied and deleted';
  if (trialDevices.length > 0)
    lines.push(`The folders ${trialDevices.join(', ')} in the data folder ${fate}.`);
  return [...lines, '', renderRingPlan(plan)].join('\n');
}

export function removeCommand(): Command {
  return cloudCommand(
    'remove',
    'move the data off disks, or rebuild that of failed ones, and take them out of the ring',
  )
    .argument('<disks...>', 'devices such as d2, or the mount points of disks of this machine')
    .option('--wait', waitHelp)
    .option(
      '--force',
      'even if the data would then survive less, or the other disks would be nearly full',
    )
    .action(async (disks: string[], options: Options) => {
      const folder = folderOf(options);
      const names = disks.map((disk) => deviceAt(folder, disk));
      const request = { weights: {}, remove: names, force: options.force };
      const { devices } = await call(folder, 'status');
      const retire = devices.flatMap(({ name, state }) =>
        names.includes(name) && state !== 'failed' ? name : [],
      );
      if (options.force !== true && retire.length > 0) await checkRetirement(folder, retire);
      const plan = await call(folder, 'ring-apply', request);
      print(options.json === true ? plan : renderRingPlan(plan));
      if (options.wait === true)
        await waitForRingChange(options, { isQuiet: options.json, remove: names });
      if (options.json === true) return;
      print(options.wait === true ? `${names.join(', ')} can be unmounted.` : following());
    });
}

async function checkRetirement(folder: DataFolder, retire: string[]): Promise<void> {
  const { kept_because: cause } = await call(folder, 'ring-plan', {
    weights: {},
    remove: [],
    retire,
  });
  if (cause === undefined) return;
  const message = `The cloud needs ${retire.join(', ')}: ${cause}. First run \`pileus disk add MOUNT_POINT\`, or add --force`;
  throw new Failure('conflict', 'device-needed', message);
}

function deviceAt(folder: DataFolder, disk: string): string {
  if (/^d[1-9]\d*$/.test(disk)) return disk;
  const paths = [resolve(disk), ifThere(() => fs.realpathSync(disk))];
  const link =
    [...linkedDevices(folder)].find(([target]) => paths.includes(target))?.[1] ?? resolve(disk);
  const [, name] = (link.startsWith(folder.path('devices')) && /\/(d\d+)$/.exec(link)) || [];
  if (name !== undefined) return name;
  const message = `No device of this machine is in ${disk}. List them with \`pileus disk list\``;
  throw new Failure('missing', 'no-such-device', message);
}
