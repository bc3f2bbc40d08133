/** The options and help of `pileus bench scale`. */
import * as fs from 'node:fs';
import { Command, InvalidArgumentError, Option } from 'commander';
import { integerOption } from '../number-options.ts';
import { parts } from './figures.ts';
import { interruptibly } from './interruption.ts';
import { renderResult, type ScaleResult } from './render-report.ts';
import { benchScale, type ScaleOptions, type Step } from './scale-bench.ts';

const steps: readonly Step[] = [...parts, 'build', 'reads'];
const objects = integerOption(1000, 1_000_000_000);

const afterHelp = `
Parts, for --only:
  garbage, repair, scrub  a round of that job, without its pauses
  requests                processor time of a PUT, a GET and a listing page
  start                   time until the first request is served, after a stop and after kill -9
  build                   only build the stores; needs --keep
  reads                   disk reads per request, in a store of the small size on loop devices; needs root

Peak memory and open descriptors cover the parts that run. With three replicas, a million objects take
2.7 GB and 315,000 inodes. The exit status is 1 if a limit is missed.`;

export function scaleCommand(print: (text: string) => void, log: (line: string) => void): Command {
  return new Command('scale')
    .description('build a small and a large store, and compare their costs with a cold page cache')
    .option('--small <n>', 'objects in the small store', objects, 1_000_000)
    .option('--large <n>', 'objects in the large store', objects, 10_000_000)
    .option(
      '--buckets <n>',
      'buckets that the objects are spread over',
      integerOption(1, 10_000),
      20,
    )
    .option('--replicas <n>', 'number of replicas', integerOption(1, 16), 3)
    .option('--workers <n>', 'worker threads of the server', integerOption(1, 32), 1)
    .option(
      '--device <folder>',
      'folder on a disk that holds one device of each store (repeatable; default: four devices in the data folder)',
      (folder: string, before: string[] = []) => [...before, folder],
    )
    .option(
      '--keep <dir>',
      'keep the stores in this folder, and reuse those that it has (default: a temporary folder)',
    )
    .addOption(
      new Option('--only <parts>', 'parts to run, separated by commas')
        .argParser(parseSteps)
        .default(parts, parts.join()),
    )
    .option('--rounds <n>', 'repetitions of each short measurement', integerOption(1, 100), 5)
    .option('--requests <n>', 'PUTs in each round of requests', integerOption(20, 1_000_000), 2000)
    .option(
      '--port-base <n>',
      'first of 40 ports for the two clouds',
      integerOption(1024, 65_000),
      18_080,
    )
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', afterHelp)
    .action(async (options: ScaleOptions) => {
      let last: ScaleResult | undefined;
      const keep = (result: ScaleResult) => {
        last = result;
        if (options.json) fs.writeFileSync(options.json, `${JSON.stringify(result, null, 2)}\n`);
      };
      try {
        await interruptibly((signal) => benchScale(options, { signal, say: log }, keep));
      } finally {
        if (last !== undefined) print(renderResult(last));
      }
      if (last?.met === false) process.exitCode = 1;
    });
}

function parseSteps(text: string): Step[] {
  return text.split(',').map((name) => {
    const step = steps.find((one) => one === name.trim());
    if (step === undefined) throw new InvalidArgumentError(`Expected some of ${steps.join(', ')}.`);
    return step;
  });
}
