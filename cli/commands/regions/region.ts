/** `pileus region …`: joins whole clouds as regions, and shows how far each is behind. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { commandName } from '#common/system/environment';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { progressLine } from '../../progress.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  rateArgument,
  repeated,
  secondsArgument,
} from '../options.ts';
import { renderRemovedSecrets } from './identity-text.ts';
import { protectCommand, renderUnderReplicated } from './protect.ts';
import {
  renderJoined,
  renderRegionList,
  renderRegionStatus,
  renderVerified,
} from './region-text.ts';

interface Options extends OutputOptions {
  readonly name?: string;
  readonly address?: readonly string[];
}

const bandwidthMin = 64 * 1024;

const nameOption = (): Option =>
  new Option(
    '--name <name>',
    "this cloud's region name, fixed by its first join (default: region-N)",
  );

const addressOption = (): Option =>
  new Option(
    '--address <host:port>',
    "where other regions reach this one, as behind NAT (repeatable; default: each member's port base + 16)",
  ).argParser(repeated);

export function regionCommand(): Command {
  return groupCommand('region', 'join clouds as regions that share users and replicate data', [
    inviteCommand(),
    joinCommand(),
    listCommand(),
    statusCommand(),
    waitCommand(),
    verifyCommand(),
    setCommand(),
    removeCommand(),
    protectCommand(),
  ]);
}

const inviteCommand = (): Command =>
  cloudCommand(
    'invite',
    'print a token with which another cloud joins; it is valid once, for an hour',
  )
    .addOption(nameOption())
    .addOption(addressOption())
    .action(async (options: Options) => {
      const { name, address: addresses } = options;
      const invited = await call(folderOf(options), 'region-invite', { name, addresses });
      const text = `This is region ${invited.region}. Run this in the other cloud, with --name to choose its region name:\n\n${commandName} region join ${invited.token}`;
      print(options.json === true ? invited : text);
    });

const joinCommand = (): Command =>
  cloudCommand(
    'join',
    'join this running cloud to other regions; it keeps its users, projects and data',
  )
    .argument('<token>', 'the token from `pileus region invite`')
    .addOption(nameOption())
    .addOption(addressOption())
    .action(async (token: string, options: Options) => {
      const { name, address: addresses } = options;
      const joined = await call(folderOf(options), 'region-join', { token, name, addresses });
      print(options.json === true ? joined : renderJoined(joined));
    });

const listCommand = (): Command =>
  cloudCommand('list', 'list the regions and their endpoints').action(async (options: Options) => {
    const regions = await call(folderOf(options), 'region-status');
    print(options.json === true ? regions : runnable(renderRegionList(regions)));
  });

const statusCommand = (): Command =>
  cloudCommand(
    'status',
    'show how far replication to each region is behind, by bucket and volume',
  ).action(async (options: Options) => {
    const regions = await call(folderOf(options), 'region-status');
    print(options.json === true ? regions : runnable(renderRegionStatus(regions)));
  });

const waitCommand = (): Command =>
  cloudCommand(
    'wait',
    'wait until other regions have everything that this one has acknowledged so far',
  )
    .argument('[name]', 'wait for this region only')
    .option(
      '--timeout <time>',
      'fail after so many seconds, or a time such as 2h',
      secondsArgument(0, 31_622_400),
      600,
    )
    .action(async (name: string | undefined, options: Options & { timeout: number }) => {
      const line = progressLine();
      const args = { name, timeoutS: options.timeout };
      const waiting = call(folderOf(options), 'region-wait', args, { onProgress: line.show });
      const regions = await waiting.finally(line.end);
      print(options.json === true ? regions : `${name ?? 'Every region'} has caught up.`);
    });

const verifyCommand = (): Command =>
  cloudCommand(
    'verify',
    'compare buckets, volume mirrors and identity with other regions, and repair differences; exit 1 if any remain or a comparison fails',
  )
    .argument('[name]', 'compare with this region only')
    .option('--bucket <name>', 'only this bucket, as NAME or ACCOUNT/NAME')
    .option('--volume <name>', 'only this volume, by name or ID')
    .action(
      async (name: string | undefined, options: Options & { bucket?: string; volume?: string }) => {
        const line = progressLine();
        const args = { name, bucket: options.bucket, volume: options.volume };
        const running = call(folderOf(options), 'region-verify', args, { onProgress: line.show });
        const result = await running.finally(line.end);
        print(options.json === true ? result : renderVerified(result));
        if (!result.verified) process.exitCode = 1;
      },
    );

interface SetOptions extends Options {
  readonly bandwidth?: number | 'unlimited';
  readonly identityHome?: boolean;
  readonly force?: boolean;
}

const setCommand = (): Command =>
  cloudCommand('set', "set a bandwidth limit, this region's address, or identity's home")
    .argument('<name>')
    .option(
      '--bandwidth <rate>',
      'bytes a second that this region may send to NAME, such as 10MiB, or unlimited',
      bandwidthArgument,
    )
    .addOption(addressOption())
    .option('--identity-home', 'make NAME the region that decides changes of users and projects')
    .option(
      '--force',
      'with --identity-home: take over from a home that is down, and lose its unsent changes except revocations',
    )
    .action(async (name: string, options: SetOptions) => {
      const { bandwidth, address: addresses, identityHome, force } = options;
      const bytesPerSecond = bandwidth === 'unlimited' ? null : bandwidth;
      const args = { name, bytesPerSecond, addresses, identityHome, force };
      const regions = await call(folderOf(options), 'region-set', args);
      print(options.json === true ? regions : runnable(renderRegionList(regions)));
    });

const removeCommand = (): Command =>
  cloudCommand(
    'remove',
    'remove another region once the others are shown to have its data; it continues as a separate cloud',
  )
    .argument('<name>')
    .option('--lost', 'do not wait for it: it is gone for good, with what it had not sent')
    .action(async (name: string, options: Options & { lost?: boolean }) => {
      const line = progressLine();
      const args = { name, lost: options.lost };
      const running = call(folderOf(options), 'region-remove', args, { onProgress: line.show });
      const removed = await running.finally(line.end);
      const loss = options.lost
        ? ` Its replicated data is complete here until ${removed.received_until}; later writes may be missing.`
        : '';
      const lines = [
        `Removed region ${name}.${loss} Identity's home is ${removed.identity_home}.`,
        ...renderRemovedSecrets(removed),
        ...renderUnderReplicated(removed.under_replicated),
      ];
      print(options.json === true ? removed : runnable(lines.join('\n')));
    });

function bandwidthArgument(text: string): number | 'unlimited' {
  if (text === 'unlimited') return text;
  const bytes = rateArgument(text);
  if (bytes >= bandwidthMin) return bytes;
  throw new InvalidArgumentError('expected at least 64KiB (bytes a second), or unlimited.');
}
