/** Starts stores on this machine, and runs the same object workloads on each. */
import * as fs from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { type Contender, type Site, thisMachine } from './cluster/nodes.ts';
import { measure } from './measure.ts';
import type { Row } from './result.ts';
import { integerOption, numberOption } from './scale/number-options.ts';
import { accessOf, BenchCloud, launcherOf } from './scale/stores/bench-cloud.ts';
import { interruptibly } from './scale/stores/interruption.ts';
import { type PlaceOptions, placeOptions } from './side-by-side.ts';
import type { Target } from './target.ts';
import { bounds, type ObjectWorkload } from './workload.ts';

/** A store has 100 ports from `port`. */
export type StartStore = (site: Site, port: number) => Promise<Pick<Contender, 'access' | 'pids'>>;

export interface LocalRun extends PlaceOptions {
  readonly rounds: number;
  readonly settle: number;
  readonly threads: number;
  readonly clients: number;
  readonly duration: number;
  readonly warmUp: number;
}

export function localOptions(
  command: Command,
  usual: Pick<LocalRun, 'clients' | 'rounds'>,
): Command {
  const seconds = numberOption(0, bounds.durationSMax);
  const threads = new Option('--threads <n>', 'load generator threads')
    .argParser(integerOption(1, bounds.workersMax))
    .default(
      Math.min(bounds.workersMax, Math.ceil(availableParallelism() / 4)),
      'a quarter of the cores',
    );
  command
    .option(
      '--clients <n>',
      'concurrent requests',
      integerOption(1, bounds.concurrencyMax),
      usual.clients,
    )
    .addOption(threads)
    .option('--duration <seconds>', 'measured time of each row', numberOption(0.2, 3600), 8)
    .option('--warm-up <seconds>', 'unmeasured time before each row', seconds, 3)
    .option('--settle <seconds>', 'shortest wait for background work around a row', seconds, 0.5)
    .option('--rounds <n>', 'number of runs of each row', integerOption(1, 100), usual.rounds);
  return placeOptions(command, 300);
}

export const pileusWith =
  (checkout: string | undefined, settings: object = {}): StartStore =>
  async ({ folder, running }, portBase) => {
    const launcher = launcherOf(checkout);
    const cloud = new BenchCloud({ data: join(folder, 'data'), portBase, launcher });
    running.defer(() => cloud.kill());
    cloud.configure(settings);
    return { access: accessOf(await cloud.up()), pids: () => cloud.pids() };
  };

export function measureLocalStores(
  stores: Readonly<Record<string, StartStore>>,
  workloads: readonly ObjectWorkload[],
  options: LocalRun,
  log: (line: string) => void,
): Promise<Row[]> {
  return interruptibly(async (signal) => {
    await using running = new AsyncDisposableStack();
    const root = running.use(fs.mkdtempDisposableSync(join(options.folder, 'pileus-bench-')));
    const targets: Target[] = [];
    for (const [at, [name, start]] of Object.entries(stores).entries()) {
      const site = { nodes: thisMachine, running, folder: join(root.path, `${at}`) };
      fs.mkdirSync(site.folder);
      const { access, pids } = await start(site, options.portBase + 100 * at);
      const keys = { access_key: access.accessKey, secret_key: access.secretKey };
      targets.push({
        kind: 's3',
        name,
        endpoint: access.endpoint,
        ...keys,
        server: { pids: pids() },
      });
    }
    return await measure(targets, {
      objects: () => workloads,
      volumes: () => [],
      rounds: options.rounds,
      retries: 0,
      settleS: options.settle,
      container: 'bench',
      workers: options.threads,
      deletes: 0,
      keep: true,
      overwrite: false,
      json: options.json,
      say: (line) => {
        signal.throwIfAborted();
        log(line);
      },
    });
  });
}
