/** `pileus sim`. The simulations are in `test/sim/`. */
import { Command } from 'commander';
import { slicesMax } from '#wire/slices';
import { loadFromCheckout } from '../checkout.ts';
import { integerArgument, numberArgument } from './options.ts';

export interface SimOptions {
  readonly seed?: number;
  readonly seeds?: number;
  readonly days?: number;
  readonly minutes?: number;
  readonly profile?: string;
  readonly shrinkMinutes?: number;
  readonly keepGoing?: boolean;
  readonly ring?: string;
  readonly workers?: number;
  readonly only?: string;
  readonly without?: string;
  readonly twice?: boolean;
  readonly events?: boolean;
  readonly jobs?: number;
}

interface Simulator {
  explore(options: SimOptions): Promise<void>;
}

export function simCommand(): Command {
  return new Command('sim')
    .description('simulate clusters under faults, and check their guarantees')
    .option(
      '--minutes <n>',
      'stop after this many minutes. Without --seeds, explore new seeds of product, and shrink a failure',
      numberArgument(0, 1e6),
    )
    .option(
      '--seed <n>',
      'the first seed (default: 1, or a random one when exploring)',
      integerArgument(0, 2 ** 32 - 1),
    )
    .option(
      '--seeds <n>',
      'how many (default: 10, or unlimited when exploring)',
      integerArgument(1, 2 ** 31),
    )
    .option(
      '--jobs <n>',
      'seeds to run in parallel (default: one for each processor)',
      integerArgument(1, 1024),
    )
    .option(
      '--days <n>',
      'simulated days for each seed (default: 90 for product, otherwise 1)',
      numberArgument(0, 1e6),
    )
    .option(
      '--profile <name>',
      'restrict the seeds of product: one-machine, or the workloads and faults for devices, disks, objects, gateways or members',
    )
    .option(
      '--shrink-minutes <n>',
      'time for shrinking a failure of product (default: 10 when exploring, otherwise 0)',
      numberArgument(0, 1e6),
    )
    .option('--keep-going', 'continue after a failure')
    .option(
      '--ring <file>',
      'use the devices and zones of this ring file (default: three zones of two devices)',
    )
    .option(
      '--only <parts>',
      'comma-separated list of product, cluster, owners, mixed-owners, rollbacks, failover, leases, members, member-record, objects, volumes, gateways, regions, region-link, rebuilds (default: all but rebuilds and mixed-owners, or product when exploring)',
    )
    .option(
      '--without <kinds>',
      'workloads, faults, settings and episodes to omit; replicas or erasure for rebuilds',
    )
    .option(
      '--workers <n>',
      'worker threads of each process in product, cluster, objects and volumes (default: varies by seed)',
      integerArgument(1, slicesMax),
    )
    .option('--twice', 'run each seed twice, and fail if the two runs differ')
    .option('--events', 'print every fault and check')
    .action(async (options: SimOptions) =>
      (await loadFromCheckout<Simulator>('sim', 'test/sim/explore.ts')).explore(options),
    );
}
