/** The client of the control socket, for commands. */

import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { Failure, type FailureKind, systemCodeOf } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import type { CallName, CallResult, CommandArguments } from '#core/control/calls/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { isOlder, version } from '#membership/version';
import type { Progress } from '#wire/operator/protocol';
import {
  isRefused,
  newArguments,
  otherRelease,
  refuseUnannounced,
  releaseHeader,
} from './release-check.ts';

export interface CallOptions {
  readonly onProgress?: (progress: Progress) => void;
}

/** Calls the cloud that runs on `folder`, or fails with `not-running` or `starting`. */
export async function call<Name extends CallName>(
  folder: DataFolder,
  name: Name,
  args: CommandArguments<Name> = {},
  options: CallOptions = {},
): Promise<CallResult<Name>> {
  await refuseUnannounced(folder, name);
  await checkSupported(folder, name, args);
  const response = await post(folder, name, JSON.stringify(args));
  const running = response.headers[releaseHeader];
  if (isRefused(name, running)) {
    response.resume();
    throw otherRelease(folder, running);
  }
  for await (const text of createInterface({
    input: response,
    crlfDelay: Number.POSITIVE_INFINITY,
  })) {
    const line: unknown = JSON.parse(text);
    if (typeof line !== 'object' || line === null) break;
    if ('progress' in line) options.onProgress?.(line.progress as Progress);
    else if ('result' in line) return line.result as CallResult<Name>;
    else if ('failure' in line) throw asFailure(line.failure);
  }
  throw wentAway();
}

/**
 * `call` runs this check. A command of several calls runs the check first, so that it can be
 * repeated.
 */
export async function checkSupported(folder: DataFolder, name: CallName, args: object) {
  const known: object = newArguments[name] ?? {};
  const used = Object.entries(known).find(([key]) => Reflect.get(args, key) !== undefined);
  if (used === undefined) return;
  const running: string = await call(folder, 'release-show');
  if (!isOlder(running, version)) return;
  const message = `The cloud runs release ${running}, which lacks ${used[1]}. Finish the upgrade, and repeat the command`;
  throw new Failure('conflict', 'old-controller', message);
}

const wentAway = () =>
  new Failure(
    'unreachable',
    'cloud-went-away',
    'The cloud closed the control socket without a response. See log/pileus.log in the data folder',
  );

function post(folder: DataFolder, name: string, body: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const socketPath = folder.path('run', 'control.sock');
    // An import would also load WebSocket and fetch, at 0.1 s of CPU time for every command.
    const http = process.getBuiltinModule('node:http');
    const headers = {
      'x-pileus-caller': String(new URLSearchParams({ user: loginName() })),
      [releaseHeader]: version,
    };
    const request = http.request(
      { socketPath, path: `/${name}`, method: 'POST', headers },
      resolve,
    );
    request.on('error', (error) => unreachable(error, folder).then(reject, reject));
    request.end(body);
  });
}

/** For the audit log. A container's user may have no name. */
function loginName(): string {
  const { SUDO_USER, LOGNAME, USER } = process.env;
  const uid = process.getuid?.();
  return SUDO_USER || LOGNAME || USER || (uid === 0 ? 'root' : `uid ${uid}`);
}

async function whyNoSocket(folder: DataFolder): Promise<Failure> {
  const { findRoleFolder } = await import('#membership/folder/role-folder');
  const { isStarting } = await import('../process/pid-files.ts');
  const role = findRoleFolder(folder);
  const data = `--data ${shellWord(folder.root)}`;
  const failure = (code: string, message: string) => new Failure('missing', code, message);
  if (role === undefined)
    return isStarting(folder)
      ? failure(
          'starting',
          `The cloud on ${folder.root} is starting, or its data plane is being restarted. If that lasts, see ${commandName} logs start ${data}`,
        )
      : failure(
          'not-running',
          `No cloud runs on ${folder.root}: start it with ${commandName} up ${data}`,
        );
  const owner = `${folder.root} belongs to the ${role.title}`;
  if (!role.isRunning)
    return failure(
      'not-running',
      `${owner}, which is not running: start it with ${role.startCommand}`,
    );
  return role.kind === 'API node'
    ? failure('starting', `${owner}, which is starting: try again shortly`)
    : failure('not-running', `${owner}, which is running: run this command on the controller`);
}

async function unreachable(error: Error, folder: DataFolder): Promise<Failure> {
  const code = systemCodeOf(error);
  if (code === 'ENOENT' || code === 'ECONNREFUSED') return await whyNoSocket(folder);
  if (code === 'ECONNRESET' || code === 'EPIPE') return wentAway();
  return new Failure(
    'unreachable',
    'control-failed',
    "Cannot connect to the cloud's control socket. Run the command as the owner of the data folder",
    {
      cause: error,
    },
  );
}

function asFailure(described: unknown): Failure {
  const { kind, code, message } = described as { kind: FailureKind; code: string; message: string };
  return new Failure(kind, code, message);
}
