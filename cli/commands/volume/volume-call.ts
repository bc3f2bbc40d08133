/** The route from `pileus volume` to its cloud: the control socket, or else the volume API. */
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import type { CallName, CallResult, CommandArguments } from '#core/control/calls/call-table';
import { type CallOptions, call } from '#server/operator/client';
import { type DataOptions, folderOf } from '../options.ts';

interface Place extends DataOptions {
  /** For a command that undoes an earlier command: the route that the earlier command took. */
  readonly wasRemote?: boolean | undefined;
}

/**
 * Whether the command acts as the user of the loaded `openrc`. The administrator's `openrc` names
 * a data folder, which another machine lacks. A mistyped `--data` must not reach another cloud.
 */
export const isRemote = ({ data, wasRemote }: Place): boolean =>
  wasRemote ??
  (Boolean(process.env.OS_AUTH_URL) &&
    resolve(data) === resolve(process.env.PILEUS_DATA ?? 'data') &&
    !['pileus.json', 'run'].some((name) => fs.existsSync(folderOf({ data }).path(name))));

export async function volumeCall<Name extends CallName>(
  place: Place,
  name: Name,
  args: CommandArguments<Name>,
  options: CallOptions = {},
): Promise<CallResult<Name>> {
  if (!isRemote(place)) return await call(folderOf(place), name, args, options);
  const { callRemotely } = await import('./remote/remote-calls.ts');
  return await callRemotely(name, args, options);
}

/**
 * The operator's commands create the project that they are given. An `openrc` has its own project.
 */
export async function ensureProject(place: DataOptions, name: string | undefined): Promise<void> {
  if (name !== undefined && !isRemote(place))
    await call(folderOf(place), 'tenant-project-create', { name });
}
