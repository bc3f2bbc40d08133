/** `pileus share …`: folders that the cloud serves over SMB and NFS. */
import { type Command, Option } from 'commander';
import type { ShareSummary } from '#core/control/calls/share-call-table';
import { isLoopback } from '#membership/ports';
import { call } from '#server/operator/client';
import { summaries } from '../summaries.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  sizeArgument,
} from './options.ts';
import { renderFields, renderTable } from './table.ts';
import { scheduleOption } from './volume/volume-points.ts';

interface Changes extends OutputOptions {
  readonly project?: string;
  readonly size?: number;
  readonly nfs?: string[];
  readonly smb?: boolean;
  readonly encrypt?: boolean;
  readonly snapshots?: string;
}

const examples = `
Examples:
  pileus share create team --size 500GiB       SMB, for the access keys of the project
  pileus share set team --nfs 192.168.1.0/24   NFS too, for these machines
  pileus volume snapshot team                  a share is a volume of the same name`;

export function shareCommand(): Command {
  const commands = [createCommand(), listCommand(), showCommand(), setCommand(), deleteCommand()];
  return groupCommand('share', summaries.share, commands).addHelpText('after', examples);
}

const onShare = (name: string, about: string): Command =>
  cloudCommand(name, about).argument('<share>', 'name or id');

const nfsOption = (): Option =>
  new Option(
    '--nfs <networks>',
    'serve NFS to these networks, such as 192.168.1.0/24,10.0.0.7, or to none',
  ).argParser((text: string, before: string[] = []) =>
    text === 'none' ? [] : [...before, ...text.split(',')],
  );

function createCommand(): Command {
  return cloudCommand('create', 'create a share, and print how to mount it')
    .argument('<name>', 'lower-case letters, digits and hyphens, unique in the cloud')
    .requiredOption('--size <size>', 'size, such as 500GiB, rounded up to GiB', sizeArgument)
    .option('--project <project>', 'its project, created if necessary (default: admin)')
    .addOption(nfsOption())
    .option('--no-smb', 'do not serve SMB')
    .option('--encrypt', 'encrypt its volume')
    .addOption(scheduleOption())
    .action(async (name: string, options: Changes) => {
      const { project, size, nfs: networks, smb, encrypt: encrypted, snapshots } = options;
      const folder = folderOf(options);
      if (project !== undefined) await call(folder, 'tenant-project-create', { name: project });
      const args = { name, project, size, networks, smb, encrypted, snapshots };
      printShare(await call(folder, 'share-create', args), options);
    });
}

function listCommand(): Command {
  return cloudCommand('list', 'list the shares of all projects')
    .option('--project <project>', 'only the shares of this project')
    .action(async (options: Changes) => {
      const shares = await call(folderOf(options), 'share-list', { project: options.project });
      if (options.json) return print(shares);
      if (shares.length === 0)
        return print('There are no shares. Create one with: pileus share create NAME --size 10GiB');
      const rows = shares.map(({ name, project, size, status, smb, nfs }) => [
        ...[name, project, `${size} GiB`, status],
        ...[smb?.path ?? 'off', nfs?.networks.join() ?? 'off'],
      ]);
      print(renderTable(['NAME', 'PROJECT', 'SIZE', 'STATUS', 'SMB', 'NFS'], rows));
    });
}

function showCommand(): Command {
  return onShare('show', 'show a share, and how to mount it').action(
    async (name: string, options: OutputOptions) =>
      printShare(await call(folderOf(options), 'share-show', { name }), options),
  );
}

function setCommand(): Command {
  return onShare('set', 'grow a share, or change its access or its snapshot schedule')
    .option('--size <size>', 'a larger size', sizeArgument)
    .addOption(nfsOption())
    .option('--smb', 'serve SMB')
    .option('--no-smb', 'stop serving SMB')
    .addOption(scheduleOption())
    .action(async (name: string, options: Changes, command: Command) => {
      const { size, nfs: networks, smb, snapshots } = options;
      const changes = { size, networks, smb, snapshots };
      if (Object.values(changes).every((value) => value === undefined))
        command.error('error: give --size, --nfs, --smb, --no-smb or --snapshots');
      printShare(await call(folderOf(options), 'share-set', { name, ...changes }), options);
    });
}

function deleteCommand(): Command {
  return onShare('delete', 'disconnect its clients, and delete a share with its snapshots').action(
    async (name: string, options: OutputOptions) => {
      const share = await call(folderOf(options), 'share-delete', { name });
      const undo = `Until it expires from \`pileus volume list --deleted\`, this brings it back: pileus volume undelete ${share.id}`;
      print(options.json ? share : `Deleted the share ${share.name}. ${undo}`);
    },
  );
}

const printShare = (share: ShareSummary, { json }: OutputOptions): void =>
  print(json ? share : renderShare(share));

function renderShare(share: ShareSummary): string {
  const { name, project, smb, nfs } = share;
  const fields = renderFields({
    share: name,
    id: share.id,
    project,
    size: `${share.size} GiB${share.encrypted ? ', encrypted' : ''}`,
    status: [share.status, share.server && `on ${share.server}`].filter(Boolean).join(' '),
    problem: share.problem ?? undefined,
    snapshots: share.snapshots ?? undefined,
    smb: smb ? `for the access keys of the project ${project}` : 'off',
    nfs: nfs ? `for ${nfs.networks.join(', ')}` : 'off',
  });
  const host = (smb ?? nfs)?.host;
  const lines = [
    smb && 'SMB: the user name is an access key, and the password its secret key.',
    smb && `  mount -t cifs ${smb.path} /mnt -o port=${smb.port},username=ACCESS_KEY`,
    smb?.port === 445 && `  In Windows: ${smb.path.replaceAll('/', '\\')}`,
    nfs && `NFS:\n  mount -t nfs4 ${nfs.path} /mnt -o port=${nfs.port},nosuid,nodev`,
    host !== undefined &&
      isLoopback(host) &&
      "On another machine, use the cloud's address. A cloud listens there after `pileus up --host ADDRESS`.",
  ];
  return [`${fields}\n`, ...lines.filter(Boolean)].join('\n').trimEnd();
}
