/** `pileus bench …`: benchmarks Pileus or another store. The workloads are in `bench/`. */
import { Command } from 'commander';

export function benchCommand(): Command {
  return new Command('bench')
    .description('benchmark object stores, volumes and the OpenStack APIs')
    .helpOption(false)
    .allowUnknownOption()
    .argument('[args...]', 'see pileus bench --help')
    .action(async (args: string[]) => {
      // Loaded lazily, because the benchmarks need development packages.
      const { runBench } = await import('#bench');
      await runBench(args);
    });
}
