/** `pileus access …`: the credentials of a project, a bucket, a volume or a user. */
import { type Command, Option } from 'commander';
import type { CredentialView } from '#core/control/calls/credential-call-table';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import {
  causesOf,
  type Gathered,
  handOverEverywhere,
  listElsewhere,
  refuseIncomplete,
} from './regions.ts';

interface ListOptions extends OutputOptions {
  readonly project?: string;
  readonly bucket?: string;
  readonly volume?: string;
  readonly user?: string;
}

interface HandOverOptions extends OutputOptions {
  readonly to?: string;
  readonly toProject?: boolean;
}

const examples = `
Examples:
  pileus access list --bucket photos           who can reach a bucket
  pileus access list --user ann                what a user holds
  pileus access hand-over ann --to-project     keep ann's exports and links when she leaves`;

export const accessCommand = (): Command =>
  groupCommand('access', 'list who holds which credential, and hand credentials over', [
    listCommand(),
    handOverCommand(),
    endCommand(),
  ]).addHelpText('after', examples);

function listCommand(): Command {
  const command = cloudCommand('list', 'list credentials, with holder, scope, state and last use')
    .option('--project <project>', "a project's, or the project of the bucket or volume")
    .option('--bucket <name>', 'those that may reach a bucket')
    .addOption(new Option('--volume <volume>', 'those that may reach a volume').conflicts('bucket'))
    .addOption(
      new Option('--user <user>', 'those that a user holds or could read').conflicts([
        'project',
        'bucket',
        'volume',
      ]),
    );
  return command.action(async (options: ListOptions) => {
    const { project, bucket: container, volume, user } = options;
    if ((project ?? container ?? volume ?? user) === undefined)
      command.error('error: specify --project, --bucket, --volume or --user');
    const args = { project, container, volume, user };
    const here = await call(folderOf(options), 'credential-list', args);
    const there = user === undefined ? undefined : await listElsewhere(folderOf(options), user);
    const all = [...here, ...(there?.views ?? [])];
    print(options.json === true ? all : renderCredentials(all));
    if (there)
      refuseIncomplete(causesOf(there), 'The list is incomplete. See `pileus region status`');
  });
}

function handOverCommand(): Command {
  const command = cloudCommand('hand-over', "give a user's credentials to another holder")
    .argument('<user>', 'name or id')
    .argument('[id...]', 'the credentials (default: all exports, links and temporary URL keys)')
    .addOption(new Option('--to <user>', 'a member of their project').conflicts('toProject'))
    .option('--to-project', 'the project itself, so that they end with no user');
  return command.action(async (user: string, ids: string[], options: HandOverOptions) => {
    if (options.to === undefined && options.toProject !== true)
      command.error('error: specify --to <user> or --to-project');
    const args = { name: user, to: options.to, ...(ids.length > 0 && { ids }) };
    const moved = await handOverEverywhere(folderOf(options), args);
    print(options.json === true ? moved.views : renderHandOver(user, moved));
    refuseIncomplete(
      causesOf(moved),
      'Nothing was handed over there. Repeat the command when the region answers',
    );
  });
}

const endCommand = (): Command =>
  cloudCommand('end-link', 'end one share link')
    .argument('<id>', 'as `pileus access list` prints it')
    .action(async (id: string, options: OutputOptions) => {
      const link = await call(folderOf(options), 'credential-link-end', { id });
      print(options.json === true ? link : printableLine(`Ended the link to ${scopeOf(link)}.`));
    });

export const renderHandOver = (user: string, { views: moved, silent }: Gathered): string =>
  moved.length === 0
    ? printableLine(`${user} holds nothing to hand over${silent.size > 0 ? ' here' : ''}.`)
    : `${printableLine(`Handed over, with the secrets that ${user} may know:`)}\n${renderCredentials(moved)}`;

function scopeOf({ project, bucket, object, volume }: CredentialView): string {
  if (volume !== null) return `volume ${volume}`;
  if (bucket === null) return `project ${project}`;
  return object === null ? `bucket ${bucket}` : `object ${bucket}/${object}`;
}

function holderOf({ holder: { kind, id, name, via } }: CredentialView): string {
  const who = kind === 'user' ? (name ?? id) : `${kind === 'project' ? kind : 'IAM user'} ${name}`;
  return via === undefined ? who : `${who} via ${via}`;
}

function stateOf({ state, suspended_by, readers }: CredentialView): string {
  if (state === 'suspended') return `suspended by ${suspended_by}`;
  if (state !== 'parent-inactive') return state;
  return `stopped with its parent${readers.length > 0 ? ' or a reader' : ''}`;
}

export const renderCredentials = (all: readonly CredentialView[]): string =>
  renderTable(
    ['kind', 'name', 'holder', 'scope', 'state', 'expires', 'last used', 'id'],
    all.map((one) => [
      ...[one.kind, one.name ?? '-', holderOf(one)],
      scopeOf(one) + (one.region === undefined ? '' : ` in region ${one.region}`),
      stateOf(one),
      ...[one.expires_at, one.last_used_at].map((time) => (time ? `${time.slice(0, 16)}Z` : '-')),
      one.id,
    ]),
  );
