/** The `pileus ring` commands that plan, apply and control changes of a running cluster. */

import { resolve } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { Failure } from '#common/failure';
import { advice } from '#membership/advice/advice';
import type { Repeatable, RingPlan, RingProgress } from '#membership/call-types';
import { call } from '#server/operator/client';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import { allowSharedOption, forceOption } from '../disks/risk-options.ts';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  folderOf,
  integerArgument,
  jsonOption,
  numberArgument,
  type OutputOptions,
  print,
  rateArgument,
  regionOption,
  repeated,
} from '../options.ts';
import { passText, renderRingPlan, renderRingProgress, replicaLines } from './ring-text.ts';

type ClassChoice = 'ssd' | 'hdd' | 'auto';

interface ChangeOptions extends OutputOptions {
  readonly weight: Readonly<Record<string, number>>;
  readonly class?: Readonly<Record<string, ClassChoice>>;
  readonly drain: readonly string[];
  readonly remove: readonly string[];
  readonly replicas?: number | 'auto';
  readonly rate?: number;
  readonly wait?: boolean;
  readonly force?: boolean;
}

interface DeviceOptions extends DataOptions {
  readonly zone?: number;
  readonly region?: number;
  readonly allowShared?: boolean;
}

export function ringChangeCommands(): Command[] {
  const plan = withChangeOptions(
    new Command('plan'),
    'show how much data a ring change would move, its duration and its risk',
  ).action(async (options: ChangeOptions) =>
    show(options, await call(folderOf(options), 'ring-plan', requestOf(options))),
  );
  const apply = withChangeOptions(
    new Command('apply'),
    'change the ring and rebalance online; unless devices are named, start using the added ones',
  )
    .option('--wait', 'wait until the change has finished')
    .addOption(forceOption())
    .action(async (options: ChangeOptions) => {
      const plan = await call(folderOf(options), 'ring-apply', requestOf(options));
      const moved = plan.replicas_moved + (plan.fragments_moved ?? 0);
      const isOfNote = plan.lowers || plan.classes || replicaLines(plan).length > 0;
      if (options.json !== true && moved === 0 && !isOfNote) print('No replica has to move.');
      else show(options, plan);
      if (options.wait === true)
        await waitForRingChange(options, { remove: options.remove, drain: options.drain });
    });
  const addDevice = new Command('add-device')
    .description(
      'add an empty device on this machine; `ring apply` then gives it a weight by its size',
    )
    .argument('[folder]', 'mount point of the disk (default: devices/dN in the data folder)')
    .option(
      '--zone <n>',
      "zone number (default: a new one); a member's devices are always in its zone",
      integerArgument(0, 65_535),
    )
    .addOption(regionOption("this machine's"))
    .addOption(allowSharedOption())
    .addOption(dataOption())
    .action(async (path: string | undefined, options: DeviceOptions) => {
      const { zone, region, allowShared } = options;
      const args = { zone, region, allowShared, path: path && resolve(path) };
      print((await call(folderOf(options), 'ring-add-device', args)).device);
    });
  return [
    plan,
    apply,
    addDevice,
    controlCommand('status', 'show the progress of a ring change'),
    controlCommand('pause', 'pause a change after its current wave'),
    controlCommand('resume', 'resume a paused change'),
    controlCommand('undo', 'roll back a ring change, and move the data back').addOption(
      forceOption(),
    ),
  ];
}

function controlCommand(name: 'status' | 'pause' | 'resume' | 'undo', about: string): Command {
  return cloudCommand(name, about).action(async (options: OutputOptions & { force?: boolean }) => {
    const folder = folderOf(options);
    const now: RingProgress & Repeatable =
      name === 'undo'
        ? await call(folder, 'ring-undo', { force: options.force })
        : await call(folder, `ring-${name}`);
    print(options.json === true ? now : renderRingProgress(now));
    if (options.json !== true && now.changed === false)
      print(
        `It was ${name === 'pause' ? 'paused already' : 'not paused'}, so nothing was changed.`,
      );
  });
}

function withChangeOptions(command: Command, about: string): Command {
  return command
    .description(about)
    .option(
      '--weight <device=n>',
      "a device's weight, relative to those that `ring plan` shows (repeatable)",
      takeWeight,
      {},
    )
    .option(
      '--class <device=class>',
      "correct a device's class: ssd, hdd, or auto for the detected one (repeatable)",
      takeClass,
    )
    .option('--drain <device>', 'a device to drain (repeatable)', repeated, [])
    .option(
      '--remove <device>',
      'a device to remove, even if it has failed (repeatable)',
      repeated,
      [],
    )
    .option(
      '--replicas <n>',
      'a fixed number of replicas, or auto for one on each disk, up to three',
      (text) => (text === 'auto' ? text : numberArgument(1, 16)(text)),
    )
    .option(
      '--rate <bytes>',
      'bytes per second, for the estimate (default: replicator.copyBytesPerSecond, or 100 MiB)',
      rateArgument,
    )
    .addOption(dataOption())
    .addOption(jsonOption());
}

function requestOf(options: ChangeOptions) {
  const { weight, drain, remove, replicas, rate, force } = options;
  const drained = Object.fromEntries(drain.map((device) => [device, 0]));
  return {
    weights: { ...weight, ...drained },
    remove,
    force,
    ...(options.class && { classes: options.class }),
    ...(replicas === undefined ? {} : { replicas }),
    ...(rate === undefined ? {} : { bytesPerSecond: rate }),
  };
}

function show(options: ChangeOptions, plan: RingPlan): void {
  print(options.json === true ? plan : renderRingPlan(plan));
}

interface AwaitedChange extends Partial<Pick<ChangeOptions, 'remove' | 'drain'>> {
  readonly isQuiet?: boolean | undefined;
}

export async function waitForRingChange(
  options: OutputOptions,
  { isQuiet = false, remove = [], drain = [] }: AwaitedChange,
): Promise<void> {
  const final = await waitFor(500, async (line) => {
    const status = await pollController(folderOf(options), 'ring-status');
    const { moved_bytes: done, planned_bytes: planned, waits_for: awaited } = status;
    const waits = awaited.length === 0 ? '' : `, waiting for ${awaited.join(', ')}`;
    line.show({
      what: `Moving data${passText(status)}${waits}:`,
      done,
      total: Math.max(done, planned),
      unit: 'bytes',
    });
    return status.state !== 'running' && status;
  });
  // The change that is done may be another change, after an undo or under a new controller.
  if (final.state === 'done' && remove.length + drain.length > 0) {
    const { devices } = await pollController(folderOf(options), 'status');
    const kept = devices.flatMap(({ name, weight }) =>
      remove.includes(name) || (drain.includes(name) && weight > 0) ? name : [],
    );
    if (kept.length > 0) {
      const message = `The ring still uses ${kept.join(', ')}, because the change was undone or interrupted. Keep the disks mounted, and repeat the command`;
      throw new Failure('conflict', 'ring-change-stopped', message);
    }
  }
  if (!isQuiet) print(options.json === true ? final : renderRingProgress(final));
  if (final.state === 'done') return;
  const message =
    final.state === 'paused'
      ? `The ring change was paused before it had finished. Remedy: ${advice('resume-ring-change', {})}`
      : 'The ring change was undone before it had finished. See pileus status';
  throw new Failure('conflict', 'ring-change-stopped', message);
}

function takeClass(text: string, before: ChangeOptions['class']): Record<string, ClassChoice> {
  const [, device, word] = /^(d[1-9]\d*)=(.*)$/.exec(text) ?? [];
  const choice = (['ssd', 'hdd', 'auto'] as const).find((one) => one === word?.toLowerCase());
  if (device === undefined || choice === undefined)
    throw new InvalidArgumentError('expected DEVICE=ssd, hdd or auto, as d5=hdd.');
  return { ...before, [device]: choice };
}

function takeWeight(
  text: string,
  before: Readonly<Record<string, number>>,
): Record<string, number> {
  const [device = '', weight = ''] = text.split('=');
  if (!/^d\d+$/.test(device)) throw new InvalidArgumentError('expected DEVICE=WEIGHT, as d5=100.');
  return { ...before, [device]: numberArgument(0, 1e9)(weight) };
}
