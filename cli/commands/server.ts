/** `pileus server …`: verbs for virtual machines, which share the word with `minio server`. */
import * as fs from 'node:fs';
import { Command, Option } from 'commander';
import { minioCommand } from '../minio/command.ts';
import type { actions, VerbOptions } from '../servers/actions.ts';
import { distributionNames, mirrorOption } from '../servers/distributions.ts';
import { type PortRange, parsePorts } from '../servers/ports.ts';
import {
  argumentOf,
  dataOption,
  durationArgument,
  groupCommand,
  integerArgument,
  jsonOption,
  sizeArgument,
} from './options.ts';

const about = "manage virtual machines; with folders, run storage with MinIO's options";

/** Both forms, for the help, the completion and the manual. */
export function serverCommand(): Command {
  const command = minioCommand().description(about);
  for (const one of verbs()) command.addCommand(one.exitOverride());
  return command;
}

/**
 * The form that the words after `server` mean. Each form is parsed alone, since both have `--json`.
 */
export function serverCommandFor(words: string[]): Command {
  const minio = minioCommand();
  const group = groupCommand('server', about, verbs());
  const parser = new Command().exitOverride();
  for (const option of minio.options) parser.addOption(option);
  const { operands, unknown } = parser.parseOptions(words);
  const [first = '', ...rest] = operands;
  if (!group.commands.some((verb) => verb.name() === first))
    return unknown.length > 0 ? serverCommand() : minio;
  // `server log web` must not start a cloud because there happens to be a folder `log`.
  const areFolders = isFolder(first) && rest.every((one) => one.includes('/') || isFolder(one));
  return areFolders && unknown.length === 0 ? minio : group;
}

const isFolder = (path: string): boolean => fs.existsSync(`${path}/`);

function verb(name: keyof typeof actions, description: string): Command {
  const command = new Command(name).description(description).addOption(dataOption());
  if (name !== 'ssh') command.addOption(jsonOption());
  return command.action(async () => {
    const { actions, openTask } = await import('../servers/actions.ts');
    const options = command.opts<VerbOptions>();
    const task = await openTask(options, command.getOptionValueSource('data') === 'cli');
    await actions[name](task, command.args, options);
  });
}

const ofServer = (name: keyof typeof actions, description: string): Command =>
  verb(name, description).argument('<server>', 'name or id');

const timeoutOption = (): Option =>
  new Option('--timeout <duration>', 'limit of each wait (default: 15min)').argParser(
    durationArgument,
  );

const verbs = (): Command[] => [
  verb('create', 'create a server with a network, a key and an address, and wait for a login')
    .argument('<name>', 'name of the server')
    .option(
      '--image <image>',
      `name, id, file or URL, or one of ${distributionNames}`,
      'pileus-guest',
    )
    .option('--size <flavor>', 'such as m1.small (default: the smallest that holds the image)')
    .option('--volume <size>', 'also create a volume, rounded up to whole GiB', sizeArgument)
    .option(
      '--port <port>',
      'open 80, 8000-8010 or 53/udp, besides SSH (repeatable)',
      (text, before: PortRange[] = []) => [...before, ...argumentOf(parsePorts)(text)],
    )
    .option('--cloud-init <file>', 'a cloud-config or a script for the first boot')
    .option('--network <network>', 'name or id of a network with a router (default: automatic)')
    .option('--user <name>', "the user to log in as (default: the image's)")
    .option('--no-wait', 'return when the server runs, without trying a login')
    .addOption(mirrorOption())
    .addOption(timeoutOption()),
  ofServer('ssh', 'open a shell in a server, or run a command there')
    .argument('[command...]', 'put -- before a command that has options')
    .option('--user <name>', "the user to log in as (default: the image's)")
    .option('--key <file>', 'the private key of a server that was created in another way')
    .addOption(timeoutOption()),
  verb('list', "list the project's servers"),
  ofServer('show', "show a server's status, addresses and volumes"),
  ofServer('start', 'start a stopped server').addOption(timeoutOption()),
  ofServer('stop', 'shut a server down; it keeps its disks and address').addOption(timeoutOption()),
  ofServer('log', "print a server's console log").option(
    '--lines <n>',
    'only the last lines',
    integerArgument(1, 1_000_000),
  ),
  ofServer('delete', 'delete a server with its root disk and its address')
    .option('--with-volume', 'also delete the volume that was created with it')
    .option('--yes', 'do not ask')
    .addOption(timeoutOption()),
];
