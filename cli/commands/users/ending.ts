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
  causesOf,
  confirmRegions,
  type Gathered,
  handOverEverywhere,
  listElsewhere,
  refuseIncomplete,
  unlessUnknown,
  withoutRemedy,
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
  const moved = await handOver(name, options);
  // A deleted user's credentials cannot be handed over any more.
  if (verb === 'delete')
    refuseIncomplete(
      moved.causes,
      `The hand-over is incomplete, so ${name} was not deleted. Repeat the command after the outage. To stop ${name} now, use \`pileus user disable ${id}\``,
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
  refuseIncomplete(
    moved.causes,
    `The hand-over is incomplete, and the rest stops with ${name}. In a region that is cut off, the access continues until the link returns. Repeat the command after the outage`,
  );
  await confirmRegions(folder);
}

/** A user must be stopped also while the storage or another region is down. */
const isOutage = (error: unknown): error is Failure =>
  isFailure(error, 'unreachable') || isFailure(error, 'busy');

/** `causes` names the outages that have left the hand-over incomplete. */
async function handOver(name: string, options: EndOptions) {
  const to = options.handOver;
  if (to === undefined && options.handOverToProject !== true) return { views: [], causes: [] };
  try {
    const moved = await handOverEverywhere(folderOf(options), { name, to });
    if (options.json !== true) print(`${renderHandOver(name, moved)}\n`);
    return { views: moved.views, causes: causesOf(moved) };
  } catch (error) {
    if (!isOutage(error)) throw error;
    return { views: [], causes: [withoutRemedy(error)] };
  }
}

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
    if (!isOutage(error)) throw error;
    warn('', error.message);
    return { views: [], silent: new Map() };
  }
}
