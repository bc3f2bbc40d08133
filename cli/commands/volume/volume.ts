/** `pileus volume …`: volumes of a running cloud, exported by NBD. */

import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import { applyInstallSetting } from '#common/system/environment';
import { ensurePackages, packagesFor } from '#common/system/packages';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { progressLine } from '../../progress.ts';
import { summaries } from '../../summaries.ts';
import {
  cloudCommand,
  dataOption,
  folderOf,
  groupCommand,
  jsonOption,
  type OutputOptions,
  print,
  sizeArgument,
} from '../options.ts';
import { printableLine } from '../printable.ts';
import { libvirtCommands } from './libvirt/libvirt-commands.ts';
import { mountCommands } from './mount/mount-commands.ts';
import { printDeleted, printDeletedVolumes, printVolume, printVolumes } from './print-volume.ts';
import { ensureProject, isRemote, volumeCall } from './volume-call.ts';
import {
  durabilityOption,
  retentionOption,
  scheduleOption,
  volumePointCommands,
} from './volume-points.ts';

interface CreateOptions extends OutputOptions {
  readonly name?: string;
  readonly project?: string;
  readonly size?: number;
  readonly from?: string;
  readonly raw?: boolean;
  readonly export?: boolean;
  readonly encrypt?: string | true;
  readonly retention?: number;
  readonly durability?: string;
  readonly snapshots?: string;
}

const examples = `
Examples:
  pileus volume create disk --size 10GiB
  pileus volume mount disk /mnt/disk       formats it if it is empty
  pileus volume export disk                prints its NBD address; or add --iscsi

On a machine without the cloud's data folder, the commands act as the user of the loaded openrc.`;

export function volumeCommand(): Command {
  return groupCommand('volume', summaries.volume, [
    createCommand(),
    listCommand(),
    showCommand(),
    deleteCommand(),
    undeleteCommand(),
    ...mountCommands(),
    ...libvirtCommands(),
    ...volumePointCommands(),
  ]).addHelpText('after', examples);
}

function createCommand(): Command {
  return new Command('create')
    .description('create a volume: empty, from an image file, or from a stored object')
    .argument('[name]', 'name, unique in its project')
    .option('--name <name>', 'the same, as an option')
    .option(
      '--project <project>',
      'its project, created if necessary; other commands then call it PROJECT:NAME (default: admin)',
    )
    .option(
      '--size <size>',
      "size, such as 256MiB (with --from, the default and minimum is the source's size)",
      sizeArgument,
    )
    .option(
      '--from <source>',
      'image:NAME, a disk file, or CONTAINER/OBJECT of the admin project. It is unpacked and converted as necessary',
    )
    .option('--raw', 'take the bytes of the file or object as they are, whatever their format')
    .option('--export', 'export it over NBD, so that it is in use until it is detached')
    .option('--encrypt [key]', 'encrypt the volume with this key, which is created if necessary')
    .addOption(scheduleOption())
    .addOption(retentionOption())
    .addOption(durabilityOption())
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (given: string | undefined, typed: CreateOptions, command: Command) => {
      const { data, json, name = given, ...options } = typed;
      if (name === undefined || name !== (given ?? name)) command.error('error: give one name');
      if (options.raw && options.from?.startsWith('image:') !== false)
        command.error('error: --raw needs --from with a file or an object');
      const line = progressLine();
      const { from, encrypt, retention, ...rest } = options;
      const args = {
        name,
        ...rest,
        ...(encrypt === undefined ? {} : { encrypt: encrypt === true ? 'default' : encrypt }),
        ...(retention === undefined ? {} : { retentionS: retention }),
      };
      const source = from === undefined ? {} : sourceOf(from);
      // Checked here, because an installation would block the cloud's other work.
      if (from?.startsWith('image:') === false && !isRemote({ data }))
        await ensureImageTools(folderOf({ data }));
      await ensureProject({ data }, options.project);
      try {
        const onProgress = line.show;
        const volume = await volumeCall(
          { data },
          'volume-create',
          { ...args, ...source },
          { onProgress },
        );
        printVolume(volume, json);
      } finally {
        line.end();
      }
    });
}

/** `--only storage` installs nothing: a qcow2 image is refused with an install hint. */
async function ensureImageTools(folder: DataFolder): Promise<void> {
  if ((await call(folder, 'info')).only === 'storage') return;
  applyInstallSetting((await import('#server/settings')).readSettings(folder).cloud);
  ensurePackages(packagesFor.images, 'making volumes from images');
}

/** `image:NAME` is an image, an existing path a file, any other name with a slash an object. */
function sourceOf(from: string): { file: string } | { object: string } | { image: string } {
  if (from.startsWith('image:')) return { image: from.slice('image:'.length) };
  return fs.existsSync(from) || !from.includes('/') ? { file: resolve(from) } : { object: from };
}

function listCommand(): Command {
  return cloudCommand(
    'list',
    'list the volumes of all projects (with --json, of the admin project)',
  )
    .option('--project <project>', 'only the volumes of this project, by name or id')
    .option('--all', 'also root disks, and with --json all projects')
    .addOption(
      new Option('--deleted', 'the deleted volumes that can be undeleted').conflicts('all'),
    )
    .action(
      async (options: OutputOptions & { project?: string; all?: boolean; deleted?: boolean }) => {
        const { project, all = false, json = false } = options;
        if (options.deleted === true) {
          const deleted = await volumeCall(
            options,
            'volume-deleted-list',
            project === undefined ? {} : { project },
          );
          return json ? print(deleted) : printDeletedVolumes(deleted);
        }
        const isOfAdmin = json && !all && project === undefined;
        const scope = { projects: true, rootDisks: all, ...(project !== undefined && { project }) };
        const volumes = await volumeCall(options, 'volume-list', isOfAdmin ? {} : scope);
        if (json) print(volumes);
        else printVolumes(volumes);
      },
    );
}

function showCommand(): Command {
  return cloudCommand('show', 'show a volume and its NBD URI')
    .argument('<volume>', 'id or name')
    .action(async (volume: string, options: OutputOptions) => {
      printVolume(await volumeCall(options, 'volume-show', { volume }), options.json);
    });
}

interface DeleteOptions extends OutputOptions {
  readonly cascade?: boolean;
  readonly now?: boolean;
  readonly project?: string;
}

function deleteCommand(): Command {
  return cloudCommand(
    'delete',
    'delete a volume that has no client, export or other attachment; it can be undeleted for a while',
  )
    .argument('<volume>', 'id or name')
    .option('--cascade', 'also delete its snapshots')
    .option('--now', 'free its space at once, for good; for a deleted volume, give its ID')
    .option('--project <project>', "the volume's project, required unless it is the admin project")
    .action(async (volume: string, { data, json, ...rest }: DeleteOptions) => {
      const kept = await volumeCall({ data }, 'volume-delete', { volume, ...rest });
      if (json === true) print(kept ?? null);
      else if (kept) printDeleted(kept, rest.project !== undefined);
    });
}

function undeleteCommand(): Command {
  return cloudCommand('undelete', 'bring back a deleted volume, with its snapshots')
    .argument('<volume>', 'id or name, as in volume list --deleted')
    .action(async (volume: string, options: OutputOptions) => {
      const deleted = await volumeCall(options, 'volume-deleted-list', {});
      const back = await volumeCall(options, 'volume-undelete', { volume });
      const { name } = deleted.find(({ id }) => id === back.id) ?? back;
      const note = `Another volume is named ${name} now, so this one is named ${back.name}.`;
      if (name !== back.name) process.stderr.write(`${printableLine(note)}\n`);
      printVolume(back, options.json);
    });
}
