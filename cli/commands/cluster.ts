/** `pileus cluster …`: a cluster of made-up machines on this one, for trying out what several machines do. */
import * as fs from 'node:fs';
import { Command } from 'commander';
import { self } from '#server/command-name';
import { groupCommand, integerArgument, jsonOption, print } from './options.ts';

interface UpOptions {
  readonly zones: number;
  readonly nodes: number;
  readonly devices: number;
  readonly replicas: number;
  readonly partPower: number;
  readonly diskMib?: number;
  readonly settings?: string;
  readonly json?: boolean;
}

const load = () => import('../test-cluster/test-cluster.ts');

export function clusterCommand(): Command {
  const up = new Command('up')
    .description('start a cluster on machines simulated with network namespaces; needs root')
    .argument('<folder>', "the cluster's directory: new, empty, or that of a stopped cluster")
    .option('--zones <n>', '', integerArgument(1, 16), 3)
    .option('--nodes <n>', 'storage machines in each zone', integerArgument(1, 8), 2)
    .option('--devices <n>', 'devices on each storage machine', integerArgument(1, 16), 1)
    .option('--replicas <n>', 'number of replicas', integerArgument(1, 16), 3)
    .option('--part-power <n>', 'the ring has 2^n partitions', integerArgument(1, 20), 10)
    .option(
      '--disk-mib <n>',
      'mount a loop device of this many MiB for each device',
      integerArgument(64, 1024 * 1024),
    )
    .option('--settings <file>', 'settings of all machines (YAML)')
    .addOption(jsonOption())
    .action(async (folder: string, options: UpOptions) => {
      const { makeCluster, readCluster, startAll } = await load();
      if (!fs.existsSync(`${folder}/cluster.json`)) {
        const { settings: file, ...rest } = options;
        const { readYamlFile } = await import('#server/yaml-file');
        const settings =
          file === undefined
            ? undefined
            : readYamlFile(file, { code: 'bad-settings', read: (found) => found });
        await makeCluster({ folder, ...rest, ...(settings === undefined ? {} : { settings }) });
      }
      await startAll(folder);
      const cluster = readCluster(folder);
      if (options.json === true) return print(cluster);
      for (const { name, address, zone } of cluster.machines)
        print(
          `${name.padEnd(6)} ${address.padEnd(14)} ${zone === undefined ? 'controller, API node' : `zone ${zone}`}`,
        );
      print(`\n${self} status --data ${folder}/front`);
    });
  const start = oneMachine(
    'start',
    'start a machine that was stopped or killed',
    async (folder, name) => {
      const { machineCalled, startMachine } = await load();
      await startMachine(folder, machineCalled(folder, name));
    },
  );
  const stop = oneMachine('stop', 'stop a machine', async (folder, name) => {
    const { machineCalled, stopMachine } = await load();
    await stopMachine(folder, machineCalled(folder, name));
  });
  const restart = new Command('restart')
    .description(
      "restart the machines one at a time, as in an upgrade; clients notice only the API node's restart",
    )
    .argument('<folder>')
    .action(async (folder: string) => (await load()).restartAll(folder, print));
  const down = new Command('down')
    .description('stop the cluster and remove its machines; the data stays')
    .argument('<folder>')
    .action(async (folder: string) => (await load()).removeCluster(folder));
  return groupCommand('cluster', 'simulate a cluster on this machine', [
    up,
    start,
    stop,
    restart,
    down,
  ]);
}

function oneMachine(
  name: string,
  about: string,
  run: (folder: string, machine: string) => Promise<void>,
): Command {
  return new Command(name)
    .description(about)
    .argument('<folder>')
    .argument('<machine>')
    .action(run);
}
