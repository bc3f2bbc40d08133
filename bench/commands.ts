/** The `pileus bench` commands: parses their options into targets and workloads. */

import { Command, Option } from 'commander';
import { agingCommand } from './aging/aging-command.ts';
import { backupBenchCommand } from './backup/backup-command.ts';
import { readChartRows, writeCharts } from './cluster/charts.ts';
import { clusterCommand } from './cluster/cluster-command.ts';
import { compareRows, renderComparison } from './compare.ts';
import { compressionCommand } from './compression/compression-command.ts';
import { disksCommand } from './disks/disks-command.ts';
import { featuresCommand } from './features/features-command.ts';
import { type MeasureOptions, measure } from './measure.ts';
import { metadataCommand } from './metadata/metadata-command.ts';
import { neighboursCommand } from './neighbours/neighbours-command.ts';
import { objectPreset, parsePreset, presetNames, volumePreset } from './presets.ts';
import { type Row, readResult } from './result.ts';
import { firstStartCommand } from './scale/first-start-bench.ts';
import { integerOption, numberOption } from './scale/number-options.ts';
import { benchStart, type StartBenchOptions } from './scale/start-bench.ts';
import { scaleCommand } from './scale/stores/scale-command.ts';
import { workersCommand } from './scale/workers-command.ts';
import { sharesCommand } from './share-bench.ts';
import { renderRows } from './table.ts';
import { type Dialect, dialects, parseTarget, type Target } from './target.ts';
import { transfersCommand } from './transfers/transfers-command.ts';
import {
  type AgedOptions,
  agedOptions,
  benchAged,
  checkAgedOptions,
} from './volumes/aged-command.ts';
import { costsCommand } from './volumes/cost-command.ts';
import { warpCommand } from './warp/warp-command.ts';
import {
  bounds,
  type ObjectWorkload,
  parseMix,
  parseSize,
  parseSizes,
  type VolumeWorkload,
} from './workload.ts';

/** The options of all commands. Each command uses a subset. */
interface Options {
  readonly preset: string;
  readonly only?: string;
  readonly duration: number;
  readonly warmUp: number;
  readonly rounds: number;
  readonly retries: number;
  readonly settle: number;
  readonly workers: number;
  readonly concurrency: number;
  readonly mix?: string;
  readonly sizes?: string;
  readonly listRows: number;
  readonly listed?: number;
  readonly population: number;
  readonly container: string;
  readonly deletes: number;
  readonly keep?: true;
  readonly overwrite?: true;
  readonly span: string;
  readonly dialect?: Dialect;
  readonly json?: string;
  readonly pidFolder?: string;
  readonly dataFolder?: string;
  readonly pid?: number[];
  readonly pidFolderA?: string;
  readonly pidFolderB?: string;
}

export function benchProgram(print: (text: string) => void, log: (line: string) => void): Command {
  const program = new Command('pileus bench')
    .description('benchmark object stores, volumes and the OpenStack APIs')
    .showHelpAfterError('(see --help)');
  program.addCommand(
    serverOptions(objectOptions(commonOptions(new Command('object'))))
      .description('measure an object store over Swift or S3')
      .argument('<target>', targetHelp)
      .action(async (text: string, options: Options) => {
        const target = parseTarget(text, { dialect: options.dialect, server: serverOf(options) });
        print(renderRows(await measure([target], measureOptions(options, log))));
      }),
  );
  program.addCommand(
    agedOptions(serverOptions(volumeOptions(commonOptions(new Command('volume')))))
      .description('measure a volume over NBD, with fio')
      .argument('[uri]', 'nbd://HOST:PORT/NAME or nbd+unix:///NAME?socket=PATH, or a JSON file')
      .action(
        async (text: string | undefined, options: Options & AgedOptions, command: Command) => {
          checkAgedOptions(command, text);
          if (text === undefined) return print(await benchAged(options, log));
          const target = parseTarget(text, { server: serverOf(options) });
          print(renderRows(await measure([target], measureOptions(options, log))));
        },
      ),
  );
  program.addCommand(costsCommand(print, log));
  program.addCommand(
    volumeOptions(objectOptions(commonOptions(new Command('compare'))))
      .description(
        'run the same workloads on several targets in turn, and compare the first with the others',
      )
      .argument('<a>', targetHelp)
      .argument('<b>', 'another target, in the same forms')
      .argument('[more...]', 'another target, in the same forms')
      .option('--pid-folder-a <dir>', 'folder of the pid files of A')
      .option('--pid-folder-b <dir>', 'folder of the pid files of B')
      .action(async (a: string, b: string, more: string[], options: Options) => {
        const targets = distinct([
          parseTarget(a, { dialect: options.dialect, server: locationOf(options.pidFolderA) }),
          parseTarget(b, { dialect: options.dialect, server: locationOf(options.pidFolderB) }),
          ...more.map((text) => parseTarget(text, { dialect: options.dialect })),
        ]);
        print(renderWithRatios(await measure(targets, measureOptions(options, log))));
      }),
  );
  program.addCommand(
    serverOptions(runOptions(new Command('api')), false)
      .description('measure read requests to the OpenStack APIs, with autocannon')
      .argument('<target>', 'a keystone+http URL, or a file with the output of `up --json`')
      .option('--concurrency <n>', 'connections', integerOption(1, bounds.concurrencyMax), 16)
      .action(async (text: string, api: Options) => {
        const target = parseTarget(text, { dialect: 'keystone', server: serverOf(api) });
        print(renderRows(await measure([target], { ...measureOptions(api, log), api })));
      }),
  );
  program.addCommand(
    new Command('start')
      .description('measure the restart time and idle memory of a temporary cloud')
      .addOption(
        new Option('--only <services>', 'services to start, as for `up`')
          .choices(['storage', 'all'])
          .default('all'),
      )
      .option(
        '--port-base <n>',
        'first port of the temporary cloud',
        numberOption(1_024, 65_000),
        18_080,
      )
      .option('--rounds <n>', 'number of timed starts', numberOption(1, 100), 5)
      .option('--idle <seconds>', 'idle time before memory is measured', numberOption(0, 3_600), 45)
      .action(async (options: StartBenchOptions) => print(await benchStart(options))),
  );
  program.addCommand(firstStartCommand(print));
  program.addCommand(scaleCommand(print, log));
  program.addCommand(warpCommand(print, log));
  program.addCommand(workersCommand(print, log));
  program.addCommand(featuresCommand(print, log));
  program.addCommand(sharesCommand(print));
  program.addCommand(transfersCommand(print, log));
  program.addCommand(backupBenchCommand(print, log));
  program.addCommand(neighboursCommand(print, log));
  program.addCommand(clusterCommand(print, log));
  program.addCommand(
    new Command('charts')
      .description('draw a saved result of `cluster` as SVG charts')
      .argument('<result>', 'a file written with --json')
      .argument('<folder>', 'folder for the charts')
      .action((result: string, folder: string) =>
        print(writeCharts(readChartRows(result), folder).join('\n')),
      ),
  );
  program.addCommand(agingCommand(print, log));
  program.addCommand(metadataCommand(print, log));
  program.addCommand(disksCommand(print, log));
  program.addCommand(compressionCommand(print, log));
  program.addCommand(
    new Command('show')
      .description('print saved results, with ratios if they have several targets')
      .argument('<files...>', 'results written with --json')
      .action((files: string[]) =>
        print(renderWithRatios(files.flatMap((file) => readResult(file).rows))),
      ),
  );
  return program;
}

const targetHelp =
  'swift+http://USER:KEY@HOST:PORT/auth/v1.0, s3+http://ACCESS:SECRET@HOST:PORT, ' +
  'keystone+http://USER:PASSWORD@HOST:PORT/v3?project=P, a JSON file, or what `up --json` printed';

const commonOptions = (command: Command): Command =>
  runOptions(command)
    .addOption(
      new Option('--preset <name>', 'set of workloads to run')
        .choices(presetNames)
        .default('quick'),
    )
    .option(
      '--settle <seconds>',
      'wait this long, and until the server is quiet, before and after each run; the CPU time after it counts',
      numberOption(0, bounds.durationSMax),
      0,
    );

function runOptions(command: Command): Command {
  return command
    .option('--only <text>', 'run only workloads whose name contains this text')
    .option(
      '--duration <seconds>',
      'measured time of each workload',
      numberOption(0.2, bounds.durationSMax),
      8,
    )
    .option(
      '--warm-up <seconds>',
      'unmeasured time before each workload',
      numberOption(0, bounds.durationSMax),
      2,
    )
    .option('--rounds <n>', 'number of runs of each workload', integerOption(1, 100), 1)
    .option(
      '--retries <n>',
      'repeats of a run that other processes disturbed',
      integerOption(0, 100),
      0,
    )
    .option('--json <file>', 'write the result to this file');
}

function objectOptions(command: Command): Command {
  return command
    .option(
      '--mix <shares>',
      'operations of a custom workload: read=60,stat=10,write=20,list=5,delete=5',
    )
    .option('--sizes <shares>', 'object sizes of the custom workload: 4KiB=80,1MiB=20')
    .option(
      '--concurrency <n>',
      'concurrent requests of the custom workload',
      integerOption(1, bounds.concurrencyMax),
      32,
    )
    .option(
      '--list-rows <n>',
      'entries that one list operation reads',
      integerOption(1, bounds.listRowsMax),
      1000,
    )
    .option(
      '--listed <n>',
      'objects created for listing (default: --list-rows)',
      integerOption(0, bounds.listedMax),
    )
    .option(
      '--population <n>',
      'objects of each size created for reading',
      integerOption(8, bounds.populationMax),
      500,
    )
    .option('--workers <n>', 'load generator threads', integerOption(1, bounds.workersMax), 1)
    .option(
      '--container <name>',
      'container that the benchmark creates and deletes',
      'pileus-bench',
    )
    .option(
      '--deletes <n>',
      'objects created for a delete-only workload',
      integerOption(1, 1_000_000),
      2000,
    )
    .option('--keep', 'keep the container and its objects for the next run')
    .addOption(
      new Option('--dialect <name>', 'API to use if the target has several').choices(dialects),
    );
}

function volumeOptions(command: Command): Command {
  return command
    .option('--overwrite', 'allow the benchmark to destroy the contents of the volume')
    .option('--span <size>', 'part of the volume that is used', '1GiB');
}

function serverOptions(command: Command, writes = true): Command {
  if (writes)
    command.option('--data-folder <dir>', 'data folder of the server, to measure disk usage');
  return command
    .option(
      '--pid <pid...>',
      'processes of the server, for its CPU and memory',
      (text, before: number[] = []) => [...before, integerOption(1, 2 ** 31)(text)],
    )
    .option('--pid-folder <dir>', 'folder of the pid files of the server');
}

function serverOf(options: Options): Target['server'] {
  const { pid, pidFolder, dataFolder } = options;
  const location = {
    ...(pid && { pids: pid }),
    ...(pidFolder && { pid_folder: pidFolder }),
    ...(dataFolder && { data_folder: dataFolder }),
  };
  return Object.keys(location).length === 0 ? undefined : location;
}

const locationOf = (pidFolder: string | undefined): Target['server'] =>
  pidFolder === undefined ? undefined : { pid_folder: pidFolder };

/** Targets with the same name would be merged in the result. */
function distinct(targets: readonly Target[]): Target[] {
  return targets.map((target, at) =>
    targets.some((other) => other !== target && other.name === target.name)
      ? { ...target, name: `${target.name} ${String.fromCharCode(65 + at)}` }
      : target,
  );
}

function measureOptions(options: Options, log: (line: string) => void): MeasureOptions {
  const pace = { durationS: options.duration, warmUpS: options.warmUp, workers: options.workers };
  const preset = () => parsePreset(options.preset);
  const isSelected = ({ name }: { name: string }): boolean =>
    options.only === undefined || name.includes(options.only);
  const own = options.mix !== undefined || options.sizes !== undefined;
  return {
    objects: (): ObjectWorkload[] =>
      (own ? [ownWorkload(options)] : objectPreset(preset(), pace)).filter(isSelected),
    volumes: (): VolumeWorkload[] =>
      volumePreset(preset(), pace, parseSize(options.span)).filter(isSelected),
    rounds: options.rounds,
    retries: options.retries,
    settleS: options.settle,
    container: options.container,
    workers: options.workers,
    deletes: options.deletes,
    keep: options.keep === true,
    overwrite: options.overwrite === true,
    json: options.json,
    say: log,
  };
}

function ownWorkload(options: Options): ObjectWorkload {
  const { mix = 'read=70,write=30', sizes = '4KiB', concurrency } = options;
  const shares = parseMix(mix);
  const sizeShares = parseSizes(sizes);
  const objects = options.listed ?? (shares.list > 0 ? options.listRows : 0);
  return {
    name: `${mix} ${sizes} ×${concurrency}`,
    mix: shares,
    sizes: sizeShares,
    listed: { objects, sizeBytes: sizeShares[0]?.sizeBytes ?? 0 },
    concurrency,
    listRows: options.listRows,
    verifyEvery: 100,
    population: options.population,
    durationS: options.duration,
    warmUpS: options.warmUp,
    workers: options.workers,
  };
}

function renderWithRatios(rows: readonly Row[]): string {
  const [first = '', ...others] = new Set(rows.map((row) => row.target));
  const ratios = others.map((other) =>
    renderComparison(compareRows(rows, first, other), first, other),
  );
  return [renderRows(rows), ...ratios].join('\n\n');
}
