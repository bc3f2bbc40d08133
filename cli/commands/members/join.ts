/** `pileus invite` and `pileus join`. The token selects the role: member or storage node. */

import { Command, InvalidArgumentError } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import {
  type DataFolder,
  findRunningPid,
  lockUnlessOccupied,
  occupiedFailure,
} from '#membership/folder/data-folder';
import { portBaseMax } from '#membership/ports';
import { call } from '#server/operator/client';
import type { Progress } from '#wire/operator/protocol';
import { type ProgressLine, progressLine, step } from '../../progress.ts';
import { waitFor, waitWithin } from '../../wait.ts';
import { renderInvitation } from '../../welcome.ts';
import { allowSharedOption, forceOption } from '../disks/risk-options.ts';
import {
  type DataOptions,
  dataOption,
  deviceOption,
  folderOf,
  integerArgument,
  jsonOption,
  type OutputOptions,
  print,
  regionOption,
} from '../options.ts';
import { startDetached, waitUntilHealthy } from '../up.ts';

interface JoinOptions extends OutputOptions {
  readonly name?: string;
  readonly host?: string;
  readonly port?: number;
  readonly portBase?: number;
  readonly zone?: string;
  readonly region?: number;
  readonly device?: readonly string[];
  readonly wait: boolean;
  readonly allowShared?: boolean;
  readonly force?: boolean;
}

/** One step may be the installation of packages. */
const stalledMsMax = 900_000;
const healthyMsMax = 30_000;
/** Members with new addresses find each other within this time. */
const meetMs = 8_000;
const returnMsMax = 90_000;

export function inviteCommand(): Command {
  return new Command('invite')
    .description('print the command that joins other machines as members; it is valid for an hour')
    .option('--machines <n>', 'how many machines may use it', integerArgument(1, 32), 2)
    .option('--host <address>', "this machine's address, if it listens on all of them")
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (options: DataOptions & { machines: number; host?: string; json?: boolean }) => {
      const { machines, host } = options;
      const invitation = await call(folderOf(options), 'member-invite', { machines, host });
      print(options.json === true ? invitation : renderInvitation(invitation));
    });
}

const matching = (pattern: RegExp, expected: string) => (text: string) => {
  if (!pattern.test(text)) throw new InvalidArgumentError(`expected ${expected}.`);
  return text;
};

export function joinCommand(): Command {
  return new Command('join')
    .description(
      'join this machine to a cluster, or make its storage node a member, and start it; an interrupted join can be repeated',
    )
    .argument(
      '<token>',
      'from `up --host` or `invite` for a member; from `node add` for a storage node',
    )
    .addOption(deviceOption('one device in the data folder'))
    .option(
      '--name <name>',
      "the member's name (default: the host name)",
      matching(/^[a-z0-9-]{1,63}$/, 'up to 63 lower-case letters, digits and dashes'),
    )
    .option(
      '--host <address>',
      'the address at which other machines reach this one (default: the one that reaches the cluster)',
    )
    .option(
      '--zone <zone>',
      'a name or number shared by machines that can fail together (default: a zone of its own)',
      matching(/^[\w.-]{1,63}$/, 'up to 63 letters, digits, dots and dashes'),
    )
    .addOption(regionOption('1'))
    .option(
      '--port-base <n>',
      "a member's first port (default: the cluster's)",
      integerArgument(1024, portBaseMax),
    )
    .option('--port <n>', "a storage node's port (default: 8090)", integerArgument(1, 65_535))
    .addOption(allowSharedOption())
    .addOption(forceOption())
    .option('--no-wait', 'return once the member has started, while data is still being copied')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (token: string, options: JoinOptions) => {
      const { parseToken } = await import('#membership/nodes/join-tokens');
      await (parseToken(token).kind === 'member' ? joinAsMember : joinAsNode)(token, options);
    });
}

async function joinAsNode(token: string, options: JoinOptions): Promise<void> {
  const { data, host, port = 8090, device: devices = [], name, zone, region, portBase } = options;
  if ([name, zone, region, portBase, options.force].some((one) => one !== undefined)) {
    const message =
      'This token is for a storage node, whose name, zone and region are set by `node add`. Leave out --name, --zone, --region, --port-base and --force';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const { joinCluster } = await import('#membership/nodes/join');
  const config = await joinCluster(token, {
    data,
    host,
    port,
    devices,
    allowShared: options.allowShared,
  });
  print(
    options.json === true ? { config } : `${commandName} run storage --config ${shellWord(config)}`,
  );
}

async function joinAsMember(token: string, options: JoinOptions): Promise<void> {
  if (options.port !== undefined)
    throw new Failure('invalid', 'bad-arguments', 'A member uses several ports. Use --port-base');
  const folder = folderOf(options);
  const { writeMemberFolder } = await import('#server/start/join-cluster');
  const { checkStart } = await import('#server/start/start-check');
  const line = progressLine();
  const ticks = setInterval(() => line.show(step('Joining: asking the cluster,')), 500);
  const outcome = await writeMemberFolder(folder, token, {
    ...options,
    devices: options.device ?? [],
  }).finally(() => {
    clearInterval(ticks);
    line.end();
  });
  const occupant = await lockUnlessOccupied(folder);
  if (occupant === 'elsewhere') throw occupiedFailure(folder);
  if (occupant === 'here') await waitUntilHealthy(folder);
  else await startDetached(folder, {}, await checkStart(folder, {}));
  const wait = outcome === 'returned' ? waitUntilReturned : waitUntilJoined;
  if (options.wait) await wait(folder, line).finally(line.end);
  const { name } = await call(folder, 'join-progress');
  const [info, status] = [await call(folder, 'info'), await call(folder, 'status')];
  // While a cluster comes back, the absent machines explain its problems, and no remedy applies.
  const absent = status.machines.flatMap((one) =>
    outcome === 'returned' && one.state === 'down' ? one.name : [],
  );
  const awaited = `Still to come: ${absent.join(', ')}. Start each, or run \`join\` on it with its own disks.`;
  const summary = [
    `This machine ${options.wait ? 'is a member of' : 'is joining'} the cluster as ${name}.`,
    '',
    `  Dashboard   ${info.endpoints.dashboard}`,
    `  S3          ${info.endpoints.s3}`,
    `  Keystone    ${info.endpoints.identity}`,
    '',
    ...(absent.length > 0 ? [] : status.notes),
    `Configuration for clients: ${folder.path('openrc')}. Status: ${commandName} status --data ${shellWord(folder.root)}`,
  ];
  print(options.json === true ? { name, ...info } : summary.join('\n'));
  for (const problem of absent.length > 0 ? [awaited] : status.problems)
    process.stderr.write(`warning: ${problem}\n`);
}

async function waitUntilJoined(folder: DataFolder, line: ProgressLine): Promise<void> {
  let last = { text: '', sinceMs: 0 };
  await waitFor(300, async () => {
    const pending = await pendingOf(folder);
    if (pending === null) return true;
    const text = `${pending.what} ${pending.done}`;
    if (text !== last.text) last = { text, sinceMs: performance.now() };
    if (performance.now() - last.sinceMs > stalledMsMax) {
      const message = `The join has made no progress for 15 minutes: ${pending.what}. It continues in the background; check the firewall and ${commandName} status --data ${shellWord(folder.root)}`;
      throw new Failure('busy', 'start-slow', message);
    }
    line.show({ ...pending, what: `Joining: ${pending.what},` });
    return false;
  });
  // The wait is short, because the cluster may be unhealthy through a fault of another machine.
  await waitWithin({ everyMs: 1_000, limitMs: healthyMsMax }, async () => {
    const { healthy } = await call(folder, 'status');
    if (!healthy) line.show(step('Joining: waiting until the cluster is healthy,'));
    return healthy;
  });
}

/**
 * The member cannot serve before enough other members are back, so the command does not wait for
 * them.
 */
async function waitUntilReturned(folder: DataFolder, line: ProgressLine): Promise<void> {
  const startedMs = performance.now();
  await waitWithin({ everyMs: 500, limitMs: returnMsMax }, async () => {
    line.show(step('Joining: waiting for the other members,'));
    const { machines } = await call(folder, 'status');
    if (machines.some(({ state }) => state === 'down'))
      return performance.now() - startedMs > meetMs;
    const pending = await pendingOf(folder);
    return pending === null || pending.unit === 'bytes';
  });
}

async function pendingOf(folder: DataFolder): Promise<Progress | null> {
  try {
    return (await call(folder, 'join-progress')).pending;
  } catch (error) {
    const isRestarting = isFailure(error, 'missing') && findRunningPid(folder) !== undefined;
    if (isRestarting || isFailure(error, 'unreachable')) return step('reconnecting');
    throw error;
  }
}
