/** `pileus node …` and `pileus join`: storage nodes on machines of their own. */
import { Command } from 'commander';
import { self } from '#server/command-name';
import type { NodeLine } from '#server/control/answers';
import { call } from '#server/control/client';
import {
  type DataOptions,
  dataOption,
  folderOf,
  groupCommand,
  integerArgument,
  jsonOption,
  print,
} from './options.ts';

export function nodeCommand(): Command {
  const add = new Command('add')
    .description('print a join token for a new storage node; it is valid once, for an hour')
    .argument('<name>', 'letters, digits and dashes')
    .requiredOption(
      '--zone <n>',
      'zone number; use the same zone for machines that can fail together',
      integerArgument(0, 65_535),
    )
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions & { zone: number }) => {
      const { token } = await call(folderOf(options), 'node-add', {
        name,
        zone: options.zone,
      });
      print(`On the other machine:\n\n${self} join ${token} --host ITS_ADDRESS --data /srv/pileus`);
    });
  const list = new Command('list')
    .description('list storage nodes, and whether they are connected')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (options: DataOptions & { json?: boolean }) => {
      const nodes = await call(folderOf(options), 'node-list');
      if (options.json === true) return print(nodes);
      for (const node of nodes) print(lineOf(node));
    });
  const remove = new Command('remove')
    .description('remove a node that has no devices in the ring')
    .argument('<name>')
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions) => {
      await call(folderOf(options), 'node-remove', { name });
      print(`Removed ${name}.`);
    });
  const mayStop = new Command('may-stop')
    .description(
      'exit with 0 if the node can stop without loss of quorum; otherwise print the reason',
    )
    .argument('<name>')
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions) => {
      await call(folderOf(options), 'node-may-stop', { name });
      print(`${name} may be stopped.`);
    });
  return groupCommand('node', 'manage storage nodes on other machines', [
    add,
    list,
    remove,
    mayStop,
  ]);
}

function lineOf({ name, host, port, devices, since, version, epoch, refused }: NodeLine): string {
  const here =
    since === null ? 'unreachable' : `here since ${since}, version ${version}, epoch ${epoch}`;
  return `${name}  ${host}:${port}  ${devices.join(',')}  ${refused ?? here}`;
}

export function joinCommand(): Command {
  return new Command('join')
    .description('join this machine to a cluster as a storage node')
    .argument('<token>', 'the token from `pileus node add`')
    .requiredOption('--host <address>', 'the address at which other machines reach this one')
    .option('--port <n>', 'the port to listen on', integerArgument(1, 65_535), 8090)
    .option(
      '--device <folder>',
      'mount point of a disk (repeatable; default: one device in the data folder)',
      (path: string, before: readonly string[]) => [...before, path],
      [],
    )
    .addOption(dataOption())
    .action(
      async (
        token: string,
        options: DataOptions & { host: string; port: number; device: readonly string[] },
      ) => {
        const { joinCluster } = await import('#membership/join');
        const { data, host, port, device } = options;
        const file = await joinCluster(token, { data, host, port, devices: device });
        print(`${self} run storage --config ${file}`);
      },
    );
}
