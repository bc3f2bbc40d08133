/** `pileus volume snapshot|clone|branch|revert|extend|set|attach …`. */

import { Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import type {
  AttachmentSummary,
  SnapshotSummary,
  VolumeSummary,
} from '#core/control/calls/call-results';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  instantArgument,
  integerArgument,
  type OutputOptions,
  print,
  rateArgument,
  secondsArgument,
  sizeArgument,
} from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { cloneCommand } from './clone-volume.ts';
import { exportCommand } from './export-volume.ts';
import { nameOf, printReverted, printVolume, stateOf } from './print-volume.ts';
import { snapshotCommand, takenAt } from './snapshot-volumes.ts';
import { volumeBackupCommands } from './volume-backups.ts';
import { volumeCall } from './volume-call.ts';

export function volumePointCommands(): Command[] {
  return [
    snapshotCommand(),
    snapshotsCommand(),
    snapshotDeleteCommand(),
    cloneCommand(),
    branchCommand(),
    revertCommand(),
    extendCommand(),
    setCommand(),
    attachCommand(),
    exportCommand(),
    attachmentsCommand(),
    detachCommand(),
    releaseCommand(),
    ...volumeBackupCommands(),
  ];
}

function commandOnVolume(name: string, about: string): Command {
  return cloudCommand(name, about).argument('<volume>', 'id or name');
}

function snapshotsCommand(): Command {
  return commandOnVolume('snapshots', 'list the snapshots of a volume')
    .option(
      '--all',
      "also those that Cinder's backups and mirrors keep, and with --json the states before reverts",
    )
    .action(async (volume: string, { data, json, ...rest }: OutputOptions & { all?: boolean }) => {
      const list = await volumeCall({ data }, 'volume-snapshots', { volume, ...rest });
      // A script that takes the last snapshot must not get the state before a revert.
      if (json === true) print(list.filter(({ state }) => rest.all === true || state !== 'undo'));
      else printSnapshots(list);
    });
}

function printSnapshots(snapshots: readonly SnapshotSummary[]): void {
  const rows = snapshots.map((one) => [
    one.name || '-',
    takenAt(one),
    renderBytes(one.sizeBytes),
    keptUntil(one),
    one.id,
  ]);
  print(renderTable(['name', 'created', 'size', 'expires', 'id'], rows));
}

function keptUntil({ expiresUs, scheduled }: SnapshotSummary): string {
  if (expiresUs !== undefined) return new Date(expiresUs / 1000).toISOString();
  return scheduled === true ? 'scheduled' : '-';
}

function snapshotDeleteCommand(): Command {
  return new Command('snapshot-delete')
    .description('delete a snapshot; its clones are not affected')
    .argument('<volume>', 'id or name')
    .argument('<snapshot>', 'id or name')
    .addOption(dataOption())
    .action(async (volume: string, snapshot: string, { data }: DataOptions) => {
      await volumeCall({ data }, 'volume-snapshot-delete', { volume, snapshot });
    });
}

function branchCommand(): Command {
  return commandOnVolume('branch', 'clone a volume as it was at a time within its retention period')
    .argument('<name>', 'name of the new volume')
    .requiredOption('--at <time>', 'a date, or -90s, -10m, -2h, -1d', instantArgument)
    .action(
      async (volume: string, name: string, { data, json, at }: OutputOptions & { at: number }) => {
        const created = await volumeCall({ data }, 'volume-clone', { volume, name, atMs: at });
        printVolume(created, json);
      },
    );
}

function revertCommand(): Command {
  return commandOnVolume(
    'revert',
    'revert a volume that is not in use to a snapshot or an earlier time; it can be undone for a day, unless a machine still runs 0.5',
  )
    .option('--snapshot <snapshot>', 'id or name')
    .option('--at <time>', 'a time within the retention period', instantArgument)
    .action(
      async (
        volume: string,
        { data, json, snapshot, at }: OutputOptions & { snapshot?: string; at?: number },
        command: Command,
      ) => {
        if ((snapshot === undefined) === (at === undefined))
          command.error('error: specify either --snapshot or --at');
        const point = snapshot === undefined ? { atMs: at } : { snapshot };
        printReverted(await volumeCall({ data }, 'volume-revert', { volume, ...point }), json);
      },
    );
}

function extendCommand(): Command {
  return commandOnVolume('extend', 'extend a volume, attached or not')
    .argument('<size>', 'the new size, such as 2GiB', sizeArgument)
    .option(
      '--reconnect',
      'disconnect its NBD clients, so that they see the new size when they reconnect',
    )
    .action(
      async (volume: string, size: number, options: OutputOptions & { reconnect?: boolean }) => {
        const { data, json, ...rest } = options;
        const line = await volumeCall({ data }, 'volume-extend', { volume, size, ...rest });
        printVolume(line, json);
      },
    );
}

export const retentionOption = (): Option =>
  new Option(
    '--retention <duration>',
    'retention period for point-in-time recovery, such as 7d, or seconds',
  ).argParser(secondsArgument(0, 31_622_400));

export const durabilityOption = (): Option =>
  new Option(
    '--durability <kind>',
    'two names of the same: a flush waits for a majority of the replicas',
  ).choices(['local', 'replicated']);

export const scheduleOption = (): Option =>
  new Option(
    '--snapshots <schedule>',
    'take snapshots and keep so many, such as hourly=24,daily=7; also minutely, weekly and monthly, or none',
  );

function setCommand(): Command {
  return commandOnVolume(
    'set',
    'change the name, limits, snapshot schedule or retention of a volume',
  )
    .option('--name <name>', 'a new name')
    .option('--iops <n>', 'requests per second', integerArgument(1, 10_000_000))
    .option('--bandwidth <bytes>', 'bytes per second, such as 100MiB', rateArgument)
    .option(
      '--burst <duration>',
      'seconds of unused allowance that can be spent in a burst',
      secondsArgument(1, 3600),
    )
    .option('--unlimited', 'remove all limits that this command does not set')
    .addOption(scheduleOption())
    .addOption(retentionOption())
    .addOption(durabilityOption())
    .action(
      async (
        volume: string,
        options: OutputOptions & {
          name?: string;
          iops?: number;
          bandwidth?: number;
          burst?: number;
          unlimited?: boolean;
          retention?: number;
          durability?: string;
          snapshots?: string;
        },
      ) => {
        const { data, json, bandwidth, burst, retention, ...rest } = options;
        const args = {
          ...rest,
          ...(bandwidth === undefined ? {} : { bytesPerS: bandwidth }),
          ...(burst === undefined ? {} : { burstS: burst }),
          ...(retention === undefined ? {} : { retentionS: retention }),
        };
        const line = await volumeCall({ data }, 'volume-set', { volume, ...args });
        printVolume(line, json);
      },
    );
}

function attachCommand(): Command {
  return commandOnVolume('attach', 'create an attachment, and print its NBD credentials')
    .option('--id <id>', 'a name for the attachment')
    .option('--read-only', 'attach read-only')
    .action(
      async (
        volume: string,
        { data, json, ...rest }: OutputOptions & { id?: string; readOnly?: boolean },
      ) => {
        const created = await volumeCall({ data }, 'volume-attach', { volume, ...rest });
        if (json === true) print(created);
        else printAttachment(created);
      },
    );
}

function attachmentsCommand(): Command {
  return commandOnVolume('attachments', 'list the attachments of a volume').action(
    async (volume: string, { data, json }: OutputOptions) => {
      const list = await volumeCall({ data }, 'volume-attachments', { volume });
      if (json === true) print(list);
      else printAttachments(list, await volumeCall({ data }, 'volume-show', { volume }));
    },
  );
}

function printAttachment({ id, mode, exportName, pskIdentity, pskKey }: AttachmentSummary): void {
  print(`${id}  ${mode}`);
  if (exportName !== undefined) print(`export  ${exportName}`);
  if (pskIdentity !== undefined) print(`psk     ${pskIdentity}:${pskKey}`);
}

function printAttachments(attachments: readonly AttachmentSummary[], volume: VolumeSummary): void {
  const rows = attachments.map(({ id, mode, snapshot }) => [
    id,
    snapshot === undefined ? mode : `${mode}, snapshot ${snapshot}`,
    stateOf(id, volume),
  ]);
  print(renderTable(['attachment', 'mode', 'state'], rows));
}

function detachCommand(): Command {
  return new Command('detach')
    .description('delete an attachment and disconnect its client')
    .argument('<volume>', 'id or name')
    .argument('<attachment>', 'id')
    .option('--force', 'also take over the volume from the gateway that has it open')
    .addOption(dataOption())
    .action(
      async (volume: string, attachment: string, options: DataOptions & { force?: boolean }) => {
        const { data, ...rest } = options;
        await volumeCall({ data }, 'volume-detach', { volume, attachment, ...rest });
      },
    );
}

function releaseCommand(): Command {
  return commandOnVolume(
    'release',
    'give a volume back from the holders that have no connection, and let fenced exports write again',
  ).action(async (volume: string, { data, json }: OutputOptions) => {
    const released = await volumeCall({ data }, 'volume-release', { volume });
    if (json === true) return print(released);
    for (const { attachment, address } of released)
      print(printableLine(`Released ${nameOf(attachment)}${address && ` on ${address}`}.`));
    const { holders = [], fenced = [] } = await volumeCall({ data }, 'volume-show', { volume });
    const remaining = [...holders.map(({ attachment }) => attachment), ...fenced].map(nameOf);
    if (remaining.length === 0) print('The volume is free.');
    else
      print(`Still connected, and not released: ${remaining.join(', ')}. Stop the client first.`);
  });
}
