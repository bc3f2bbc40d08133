/** `pileus user disable` and `user delete`: what stops with a user, and what is handed over. */
import { type Command, Option } from 'commander';
import { Failure, isFailure } from '#common/failure';
import type { CredentialView } from '#core/control/calls/credential-call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { isConfirmed } from '../../confirm.ts';
import { folderOf, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderCredentials, renderHandOver } from './access.ts';
import {
  confirmRegions,
  type Gathered,
  handOverEverywhere,
  listElsewhere,
  refuseSilent,
  unlessUnknown,
} from './regions.ts';

interface EndOptions extends OutputOptions {
  readonly handOver?: string;
  readonly handOverToProject?: boolean;
  readonly yes?: boolean;
}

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
  const moved = isMoving ? await handOverEverywhere(folder, { name, to }) : nothing;
  if (isMoving && options.json !== true) print(`${renderHandOver(name, moved)}\n`);
  // A deleted user's credentials cannot be handed over any more.
  if (verb === 'delete')
    refuseSilent(
      moved,
      `${name} keeps the exports and links there, and was not deleted. Repeat the command when the region answers. To stop ${name} now, use \`pileus user disable ${id}\``,
    );
  const listed = await listHeld(folder, name);
  const working = listed.views.filter(({ state }) => state === 'active');
  const stopped = working.filter(
    ({ holder, readers }) => [holder.id, ...readers].includes(id) || holder.kind === 'iam-user',
  );
  const remaining = working.filter((one) => !stopped.includes(one));
  say(`These stop with ${name}:`, stopped);
  const isShared =
    listed.silent.size > 0 ||
    stopped.some(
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
  print(options.json === true ? { ...user, stopped, remaining, handed_over: moved.views } : text);
  await confirmRegions(folder);
  refuseSilent(moved, 'Nothing was handed over there. Repeat the command when the region answers');
}

const nothing: Gathered = { views: [], silent: new Map() };

/** A user must be stopped also while the storage or another region is down. */
async function listHeld(folder: DataFolder, user: string): Promise<Gathered> {
  const warn = (place: string, cause: string) =>
    process.stderr.write(
      `${printableLine(`What ${user} holds${place} cannot be listed: ${cause}`)}\n`,
    );
  try {
    const here = await unlessUnknown(call(folder, 'credential-list', { user }));
    const { views, silent } = await listElsewhere(folder, user);
    for (const [region, cause] of silent) warn(` in region ${region}`, cause);
    return { views: [...here, ...views], silent };
  } catch (error) {
    if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
    warn('', error.message);
    return nothing;
  }
}
