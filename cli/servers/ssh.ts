/** The user's key for servers, and logins with OpenSSH's client. */

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { Failure, isFailure } from '#common/failure';
import { shellWord } from '#common/system/environment';
import { lastErrorLine, runTool, tryTool } from '#common/system/tools';
import { indented, LaidOutFailure } from '../error-lines.ts';
import { addressOf, consoleLog, hasStatus, readServer } from './lookups.ts';
import type { Server } from './resources.ts';
import type { Task } from './task.ts';

export interface Login {
  readonly server: Server;
  readonly user: string;
  /** A private key, instead of the one that Pileus keeps. */
  readonly key?: string | undefined;
}

const sshPath = (name = '') => join(homedir(), '.ssh', name);
const ownKey = () => sshPath('pileus_ed25519');
const asUser = { inheritsEnvironment: true };
const connectMsMax = 3_000;

async function prepareSsh(): Promise<void> {
  const message = "Cannot run ssh. Install OpenSSH's client, the package openssh-client on Debian";
  if ((await tryTool(['ssh', '-V'], asUser)).failure)
    throw new Failure('missing', 'ssh-missing', message);
  fs.mkdirSync(sshPath(), { recursive: true, mode: 0o700 });
}

/**
 * The key pair is named after its content, so that each of a user's machines has its own key pair.
 */
export async function ensureKey(): Promise<{ name: string; public_key: string }> {
  await prepareSsh();
  if (!fs.existsSync(ownKey())) {
    const draft = `${ownKey()}.${process.pid}`;
    await runTool(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', draft], asUser);
    try {
      // Unlike a rename, this never replaces the key that a concurrent command has created.
      fs.linkSync(draft, ownKey());
      fs.renameSync(`${draft}.pub`, `${ownKey()}.pub`);
    } catch (error) {
      if (!fs.existsSync(ownKey())) throw error;
    } finally {
      for (const path of [draft, `${draft}.pub`]) fs.rmSync(path, { force: true });
    }
  }
  const key = (await runTool(['ssh-keygen', '-y', '-f', ownKey()], asUser)).trim();
  const hash = createHash('sha256').update(key).digest('hex');
  return { name: `pileus-${hash.slice(0, 12)}`, public_key: key };
}

function hostOf(server: Server): string {
  const address = addressOf(server, 'floating');
  if (address !== undefined) return address;
  const message = `Server ${server.name} has no floating IP. Add one on its page in the dashboard`;
  throw new Failure('conflict', 'no-address', message);
}

function argumentsOf({ server, user, key }: Login, options: readonly string[]): string[] {
  // Another member of the project can set the name, and a ProxyCommand gives the name to a shell.
  if (!/^\w[\w.@-]*$/.test(user))
    throw new Failure('invalid', 'bad-user', `${user} is not a user name. Give one with --user`);
  const hasOwn = server.key_name?.startsWith('pileus-') && fs.existsSync(ownKey());
  const file = key ?? (hasOwn ? ownKey() : undefined);
  return [
    ...(file === undefined ? [] : ['-i', file, '-o', 'IdentitiesOnly=yes']),
    ...['LogLevel=ERROR', ...options].flatMap((option) => ['-o', option]),
    ...['-l', user, '--', hostOf(server)],
  ];
}

/** Behind a jump host, only ssh itself can try the port. */
async function mayConnect(login: Login): Promise<boolean> {
  const config = await runTool(['ssh', '-G', ...argumentsOf(login, [])], asUser);
  if (/^proxy(jump|command) /m.test(config)) return true;
  const port = Number(/^port (\d+)/m.exec(config)?.[1] ?? 22);
  const signal = AbortSignal.timeout(connectMsMax);
  const socket = connect({ host: hostOf(login.server), port, signal });
  const [attempt] = await Promise.allSettled([once(socket, 'connect')]);
  socket.destroy();
  return attempt.status === 'fulfilled';
}

/**
 * A booting guest may still replace its host key, so a probe records no host key, and offers no
 * credentials.
 */
const probeOptions = [
  ...['BatchMode=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null'],
  ...['ControlPath=none', 'ForwardAgent=no', 'ForwardX11=no', 'ClearAllForwardings=yes'],
];

/** Returns the user that could log in, and the guest's `/proc/mounts`. */
export async function untilLogin(task: Task, { server, user }: Login) {
  let last = 'port 22 does not answer';
  let wasRefused = false;
  task.keepAllIf(async () => wasRefused && 'the server runs SSH, and may accept another --user');
  try {
    return await task.until(`a login at ${hostOf(server)}`, async () => {
      if (!hasStatus(await readServer(task.api, server.id), 'ACTIVE')) return undefined;
      if (!(await mayConnect({ server, user }))) return undefined;
      const words = [...argumentsOf({ server, user }, probeOptions), 'cat /proc/mounts; exit 0'];
      const result = await tryTool(['ssh', ...words], { ...asUser, signal: task.signal });
      // cloud-init gives root the key too, with a forced command that names the right user.
      const named = /login as the user "([\w.-]+)"/.exec(result.stdout)?.[1];
      if (result.status === 0 && named === undefined) return { user, mounts: result.stdout };
      last = lastErrorLine(result);
      wasRefused ||= last.includes('Permission denied (');
      user = named ?? user;
      return undefined;
    });
  } catch (error) {
    if (!isFailure(error) || error.code !== 'wait-timed-out') throw error;
    const log = (await consoleLog(task.api, server.id, 15)).trim() || '(empty)';
    const lines = [
      `${error.message}. The last attempt: ${last}`,
      'Use --user if the image has another user, or --no-wait if it has no SSH or this machine has no route to it.',
      'The end of the console log:',
      ...indented(log.split('\n')),
    ];
    throw new LaidOutFailure(error.kind, error.code, lines);
  }
}

/** Returns the exit status of ssh. */
export async function runSsh(task: Task, login: Login, command: string[]): Promise<number> {
  const { id, name, image, status } = login.server;
  if (status === 'SHUTOFF') {
    const message = `Server ${name} is stopped. Start it with pileus server start ${shellWord(name)}`;
    throw new Failure('conflict', 'server-stopped', message);
  }
  await prepareSsh();
  await task.until(`SSH at ${hostOf(login.server)}`, () => mayConnect(login));
  // Addresses are reused, and a rebuild from another image has new host keys.
  const options = [
    `HostKeyAlias=${id}.${image === '' ? 'volume' : image.id}`,
    `UserKnownHostsFile=${JSON.stringify(sshPath('pileus_known_hosts').replaceAll('%', '%%'))}`,
    ...['StrictHostKeyChecking=accept-new', 'CheckHostIP=no'],
  ];
  const child = spawn('ssh', [...argumentsOf(login, options), ...command], { stdio: 'inherit' });
  process.once('SIGTERM', () => child.kill());
  await once(child, 'exit');
  return child.exitCode ?? 255;
}
