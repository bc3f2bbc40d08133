/** `pileus user …`: users of the default domain and IAM users, their roles and their S3 keys. */

import { Argument, Command } from 'commander';
import { newPassword, unlessUndecoded } from '#common/input/secrets';
import { randomSecret, systemRandom } from '#common/random';
import type { CreatedUser, UserSummary } from '#core/control/calls/call-results';
import type { Cursor } from '#core/control/calls/storage-call-table';
import { call } from '#server/operator/client';
import { readPassword } from '../../password-input.ts';
import { summaries } from '../../summaries.ts';
import { withAbilities } from '../buckets/abilities.ts';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  printDocument,
} from '../options.ts';
import { printPages, renderFields } from '../table.ts';
import { renderClients } from './client-configurations.ts';
import { withEnding } from './ending.ts';
import { keyCommand, renderKeys } from './key.ts';
import { confirmRegions } from './regions.ts';
import { sshKeyCommand } from './ssh-key.ts';
import { giveLogin, renderLogin, withNewFile } from './tenant-login.ts';
import { totpCommand } from './totp.ts';

interface CreateOptions extends OutputOptions {
  readonly project?: string;
  readonly password?: string;
  readonly passwordStdin?: boolean;
  readonly role?: string;
  readonly openrc?: string;
  readonly s3?: boolean;
  readonly bucket?: string;
  readonly readOnly?: boolean;
}

const roles = ['admin', 'manager', 'member', 'reader'];
const pageUsers = 500;

const hasLostRole = (before: UserSummary, after: UserSummary): boolean =>
  before.projects.some(({ name, role }) =>
    after.projects.every(
      (one) => one.name !== name || roles.indexOf(one.role) > roles.indexOf(role),
    ),
  );

const examples = `
Examples:
  pileus user create ann --bucket photos       an S3 key for one bucket
  pileus user create bob --project team --s3   an S3 key for all buckets of a project
  pileus user create eve --project lab         a tenant, with an openrc and a password
  pileus user key create bob                   another key`;

const ofUser = (name: string, about: string): Command =>
  cloudCommand(name, about).argument(
    '<user>',
    'name or id; PROJECT:NAME if an IAM name is ambiguous',
  );

export function userCommand(): Command {
  const show = ofUser('show', "show a user's roles and S3 keys").action(
    async (name: string, options: OutputOptions) => {
      const user = await call(folderOf(options), 'user-show', { name });
      const keys = await call(folderOf(options), 'user-key-list', { name });
      const keyLines = keys.length === 0 ? '' : `\n\n${renderKeys(keys)}`;
      print(options.json === true ? { ...user, keys } : renderUser(user) + keyLines);
    },
  );
  const role = ofUser('role', "set a user's role in a project; none removes it")
    .addArgument(new Argument('<role>').choices([...roles, 'none']))
    .requiredOption('--project <project>', 'name or id')
    .action(async (name: string, role: string, options: OutputOptions & { project: string }) => {
      const before = await call(folderOf(options), 'user-show', { name });
      const user = await call(folderOf(options), 'user-role', {
        name,
        role,
        project: options.project,
      });
      print(options.json === true ? user : renderUser(user));
      if (role === 'none' || hasLostRole(before, user)) await confirmRegions(folderOf(options));
    });
  const enable = ofUser('enable', 'enable a disabled user, with all that it holds').action(
    async (name: string, options: OutputOptions) => {
      const user = await call(folderOf(options), 'user-enable', { name });
      print(options.json === true ? user : `${user.name} is enabled.`);
    },
  );
  const disable = ofUser(
    'disable',
    "refuse a user's password, keys, links and exports until `enable`",
  );
  const remove = ofUser(
    'delete',
    "end a user's keys, links and exports, and delete it; the project's data stays",
  );
  return groupCommand('user', summaries.user, [
    ...[
      createCommand(),
      listCommand(),
      show,
      keyCommand(),
      sshKeyCommand(),
      passwordCommand(),
      totpCommand(),
      role,
    ],
    ...[withEnding(disable, 'disable'), enable, withEnding(remove, 'delete'), rotateCommand()],
  ]).addHelpText('after', examples);
}

/** An IAM user has no login and no role. */
const loginOptions = ['role', 'openrc', 'password', 'passwordStdin'] as const;

function createCommand(): Command {
  const command = cloudCommand('create', 'create a key for one bucket, or a user in a project')
    .argument('<name>', 'user name')
    .option(
      '--project <name>',
      "the user's project (default: a new one with the user's name); with --bucket, the bucket's",
    )
    .option('--role <role>', `${roles.join(', ')} (default: member)`)
    .option('--openrc <file>', "write the user's openrc to this new file, instead of printing it")
    .option('--s3', 'also create an S3 access key')
    .option('--bucket <name>', 'create an IAM user whose S3 key can read and write this bucket')
    .option('--read-only', 'with --bucket: only list and read its objects')
    .option('--password <word>', 'password; other local users can see it in the process list')
    .option('--password-stdin', 'read the password from standard input');
  return command.action(async (name: string, options: CreateOptions) => {
    const {
      password,
      passwordStdin,
      project,
      readOnly,
      bucket,
      s3 = bucket !== undefined,
    } = options;
    if (password !== undefined && passwordStdin === true)
      command.error('error: specify either --password <word> or --password-stdin');
    if ((password ?? passwordStdin ?? project ?? options.openrc) === undefined && !s3)
      command.error(
        'error: specify --project, --s3, --bucket, --password <word> or --password-stdin',
      );
    if (readOnly === true && bucket === undefined)
      command.error('error: --read-only needs --bucket. In a project, use --role reader');
    if (bucket !== undefined && loginOptions.some((one) => options[one] !== undefined))
      command.error(
        'error: --bucket creates an IAM user, which has no role, password or openrc. For a user with a login, omit --bucket, and then run `pileus bucket grant`',
      );
    const request = { name, container: bucket, project, readOnly };
    const user =
      bucket === undefined
        ? await createUser({ ...options, name, s3 })
        : printCreated(await call(folderOf(options), 'user-iam-create', request), options);
    if (options.json === true || user.s3 === undefined) return;
    const info = await call(folderOf(options), 'info');
    print(`\nThe secret is shown only now. To set up a client:\n`);
    printDocument(renderClients({ name, s3: user.s3, bucket }, info));
  });
}

async function createUser(options: CreateOptions & { readonly name: string }) {
  const { name, project, s3, role = 'member', openrc: file } = options;
  const folder = folderOf(options);
  const password = options.passwordStdin
    ? await readPassword(process.stdin, process.stderr)
    : newPassword(unlessUndecoded(options.password ?? randomSecret(systemRandom, 18), 'password'));
  const request = { name, password, role, s3, project: project ?? name };
  const info = (file ?? project) === undefined ? undefined : await call(folder, 'info');
  const user = await withNewFile(file, () =>
    call(folder, 'user-create', { ...request, newProject: project === undefined }),
  );
  const isGenerated = (options.password ?? options.passwordStdin) === undefined;
  const login = info && giveLogin(user, info, { password, isGenerated, file });
  printCreated({ ...user, ...login }, options);
  if (login !== undefined && options.json !== true) printDocument(`\n${renderLogin(login, file)}`);
  return user;
}

function printCreated(user: CreatedUser, { json, bucket }: CreateOptions): CreatedUser {
  const { name, id, project, project_id, role, s3 } = user;
  const text = renderFields({
    user: `${name} (${id})`,
    project: `${project} (${project_id})`,
    role: role === 'iam' ? undefined : role,
    bucket: bucket && withAbilities(bucket, user.can),
    S3: s3 && `access key ${s3.access_key}, secret key ${s3.secret_key}`,
  });
  print(json === true ? user : text);
  return user;
}

const stateOf = ({ enabled }: UserSummary): string => (enabled ? 'enabled' : 'disabled');

function rolesOf({ projects, iam }: UserSummary): string {
  const roles = projects.map(({ name, role }) => `${name}:${role}`).join(',') || '-';
  if (iam === undefined) return roles;
  // These are the stored grants. A policy may allow more, or less.
  const buckets = iam.buckets.map(
    (one) => `${one.read_only ? 'read grant of ' : ''}bucket ${one.name}`,
  );
  return `${roles} (${[...buckets, ...iam.policies].join(', ') || 'no access'})`;
}

const renderUser = (user: UserSummary): string =>
  renderFields({
    name: user.name,
    id: user.id,
    state: stateOf(user),
    roles: rolesOf(user),
    ...(user.has_second_factor && { login: 'password and second factor' }),
  });

interface Position {
  readonly isIam: boolean;
  readonly after?: Cursor;
}

/** Keystone's users come first, and then the IAM users of each project. */
async function readUsers(options: OutputOptions, { isIam, after }: Position = { isIam: false }) {
  const folder = folderOf(options);
  const users = isIam ? [] : await call(folder, 'user-list', { after, limit: pageUsers });
  const last = users.length === pageUsers ? users.at(-1) : undefined;
  if (last) return { entries: users, next: { isIam, after: { id: last.id, name: last.name } } };
  const { entries, next } = await call(folder, 'user-iam-list', isIam ? { after } : {});
  return { entries: [...users, ...entries], next: next && { isIam: true, after: next } };
}

function listCommand(): Command {
  return cloudCommand('list', 'list users, with the IAM users of all projects').action(
    (options: OutputOptions) =>
      printPages(options, {
        read: (position?: Position) => readUsers(options, position),
        headings: ['name', 'roles', 'state', 'id'],
        cellsOf: (user: UserSummary) => [user.name, rolesOf(user), stateOf(user), user.id],
      }),
  );
}

function passwordCommand(): Command {
  return new Command('password')
    .description(
      'set the password of a user, read from the terminal or standard input; needs no old password',
    )
    .argument('<name>', 'user name, such as admin')
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions) => {
      const password = await readPassword(process.stdin, process.stderr, { twice: true });
      await call(folderOf(options), 'user-password', { name, password });
      print(`${name} has a new password; existing tokens are revoked`);
      if ((await call(folderOf(options), 'user-show', { name })).has_second_factor === true)
        print(
          'The login still needs the second factor. If that is lost, see `pileus user totp reset`',
        );
      await confirmRegions(folderOf(options));
    });
}

function rotateCommand(): Command {
  return cloudCommand(
    'rotate-admin',
    "replace the generated administrator's password and S3 key, and rewrite openrc and clouds.yaml",
  ).action(async (options: OutputOptions) => {
    const folder = folderOf(options);
    await call(folder, 'user-rotate-admin', { password: randomSecret(systemRandom, 18) });
    const files = [folder.path('openrc'), folder.path('clouds.yaml')];
    const text = `The administrator's old password, S3 key and tokens are refused. Within seconds, ${files.join(' and ')} have the new credentials.`;
    print(options.json === true ? { files } : text);
    await confirmRegions(folder);
  });
}
