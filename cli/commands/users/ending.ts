/** `pileus user disable` and `user delete`: what stops with a user, and what is handed over. */
import { type Command, Option } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { refuseUnconfirmed } from '#core/control/calls/confirm-regions';
import type { CredentialView } from '#core/control/calls/credential-call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { isConfirmed } from '../../confirm.ts';
import { folderOf, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderCredentials, renderHandOver } from './access.ts';

interface EndOptions extends OutputOptions {
  readonly handOver?: string;
  readonly handOverToProject?: boolean;
  readonly yes?: boolean;
}

/** A cloud of the previous release has neither call. */
const unlessUnknown = <T>(answer: Promise<readonly T[]>): Promise<readonly T[]> =>
  answer.catch((error: unknown) =>
    isFailure(error) && error.code === 'no-such-call' ? [] : Promise.reject(error),
  );

export const confirmRegions = async (folder: DataFolder): Promise<void> =>
  refuseUnconfirmed(await unlessUnknown(call(folder, 'region-behind-list', {})));

export const withEnding = (command: Command, verb: 'disable' | 'delete'): Command =>
  command
    .addOption(
      new Option(
        '--hand-over <user>',
        'first give its exports, links and temporary URL keys to this user',
      ).conflicts('handOverToProject'),
    )
    .option('--hand-over-to-project', 'first give them to their project')
    .option('--yes', 'do not ask on a terminal before they stop')
    .action((name: string, options: EndOptions) => endUser(verb, name, options));

async function endUser(verb: 'disable' | 'delete', name: string, options: EndOptions) {
  const folder = folderOf(options);
  const say = (title: string, all: readonly CredentialView[]) => {
    if (options.json !== true && all.length > 0)
      print(`${printableLine(title)}\n${renderCredentials(all)}\n`);
  };
  const { id } = await call(folder, 'user-show', { name });
  const { handOver: to, handOverToProject } = options;
  const isMoving = to !== undefined || handOverToProject === true;
  const moved = isMoving ? await call(folder, 'credential-hand-over', { name, to }) : [];
  if (isMoving && options.json !== true) print(`${renderHandOver(name, moved)}\n`);
  const listed = await listHeld(folder, name);
  const working = listed.filter(({ state }) => state === 'active');
  const stopped = working.filter(
    ({ holder, readers }) => [holder.id, ...readers].includes(id) || holder.kind === 'iam-user',
  );
  const remaining = working.filter((one) => !stopped.includes(one));
  say(`These stop with ${name}:`, stopped);
  const isShared = stopped.some(
    ({ volume, bucket, kind }) =>
      kind !== 'iam-key' && (volume ?? bucket ?? kind === 'temporary-url-key'),
  );
  const asks = isShared && options.yes !== true && options.json !== true && process.stdin.isTTY;
  if (asks && !(await isConfirmed(`Others may depend on them. Really ${verb} ${name}?`))) {
    const message = `${name} is unchanged. To keep its exports and links, add --hand-over <user> or --hand-over-to-project`;
    throw new Failure('conflict', 'not-confirmed', message);
  }
  const user = await call(folder, `user-${verb}`, { name });
  say(`These do not stop, and ${name} may know their secrets. Replace them:`, remaining);
  const text =
    verb === 'delete'
      ? `Deleted ${user.name} and its keys. Projects, buckets and volumes are unchanged.`
      : `${user.name} is disabled.`;
  print(options.json === true ? { ...user, stopped, remaining, handed_over: moved } : text);
  await confirmRegions(folder);
}

/** A user must be stopped also while the storage is down. */
const listHeld = (folder: DataFolder, user: string) =>
  unlessUnknown(call(folder, 'credential-list', { user })).catch((error: unknown) => {
    if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
    process.stderr.write(
      `${printableLine(`What ${user} holds cannot be listed: ${error.message}`)}\n`,
    );
    return [];
  });
