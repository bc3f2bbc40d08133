/** Mutation testing: runs the simulator with each known bug planted in the sources. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Bug } from './bug.ts';
import { bugs } from './known-bugs.ts';
import { profiles } from './product/blueprint.ts';

const help = `node test/sim/planted-bugs.ts [--at-once 1] [--processor-minutes 20] [--product] [name…]

Prints which seed found each planted bug, by which check, after how much processor time; exits 1 when one was not found within its budget.

  name                 part of a bug's name, or the name of a simulation; every bug when left out
  --product            search with the product simulation, also for the bugs of a smaller one
  --profile, --seed    as for pileus sim
  --at-once            how many bugs are looked for side by side
  --processor-minutes  the budget of each bug: ten minutes of two cores by default. It is the searching process's own time on processors,
                       so other work on the machine makes the search longer and takes nothing from it.`;

const root = join(import.meta.dirname, '../..');
/** Simulated time per seed, which is shorter for the more expensive simulations. */
const days = {
  product: '90',
  cluster: '1',
  owners: '1',
  failover: '0.05',
  rollbacks: '0.01',
  leases: '0.1',
  members: '0.0013',
  'member-record': '0.02',
  objects: '0.1',
  volumes: '0.003',
  regions: '1',
  'region-link': '0.005',
  gateways: '0.002',
};

/** Returns the URL of a module that plants the bug in the process that preloads it. */
function planterOf(bug: Bug): string {
  const edits = [bug, ...(bug.also ?? [])].map(({ file, from, to }) => ({ file, from, to }));
  for (const { file, from } of edits)
    if (!fs.readFileSync(join(root, file), 'utf8').includes(from))
      throw new Error(`${file} no longer holds: ${from}`);
  const url = new URL('./plant-bug.ts', import.meta.url);
  url.searchParams.set('edits', JSON.stringify(edits));
  return url.href;
}

interface Outcome {
  readonly isFound: boolean;
  readonly processorTime: string;
  readonly what: string;
}

async function search(bug: Bug, minutes: string): Promise<Outcome> {
  const { only: own = 'cluster' } = bug;
  const only = values.product ? 'product' : own;
  const perSeed = (only === own && bug.days) || days[only];
  const length = [
    '--seed',
    values.seed,
    '--seeds',
    '100000',
    '--days',
    perSeed,
    '--processor-minutes',
    minutes,
  ];
  const run = join(root, 'test/sim/run.ts');
  const flags = ['--disable-warning=ExperimentalWarning', '--import', planterOf(bug)];
  flags.push('--min-semi-space-size=64');
  const args = [...flags, run, '--only', only, ...length];
  const profile = values.profile ?? (only !== own && own in profiles ? own : undefined);
  if (profile !== undefined) args.push('--profile', profile);
  if (bug.workers !== undefined) args.push('--workers', `${bug.workers}`);
  const output = await new Promise<string>((resolve) =>
    execFile(process.execPath, args, { maxBuffer: 64 * 1024 * 1024 }, (_error, stdout, stderr) =>
      resolve(`${stdout}${stderr}`),
    ),
  );
  const isFound = output.includes('To replay it');
  const lines = output.split('\n');
  const processorTime = output.match(/processor time (\d+ s)/)?.[1] ?? 'unknown';
  const seed = lines.findLast((line) => line.startsWith('seed '))?.match(/^seed (\d+)/)?.[1];
  // A run that did not start has found nothing.
  if (processorTime === 'unknown') throw new Error(output);
  const why = lines.find((line) => line.startsWith('  ') || /Error|Failure/.test(line));
  const what = isFound
    ? `seed ${seed}: ${why?.trim().slice(0, 160)}`
    : `up to seed ${seed ?? values.seed}`;
  return { isFound, processorTime, what };
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    'at-once': { type: 'string', default: '1' },
    'processor-minutes': { type: 'string', default: '20' },
    product: { type: 'boolean', default: false },
    profile: { type: 'string' },
    seed: { type: 'string', default: '1' },
    help: { type: 'boolean', default: false },
  },
});

const isWanted = ({ name, only }: Bug) =>
  positionals.length === 0 ||
  positionals.some((word) => word === (only ?? 'cluster') || name.includes(word));

async function searchOneByOne(left: Bug[]): Promise<void> {
  for (let bug = left.shift(); bug !== undefined; bug = left.shift()) {
    const { isFound, processorTime, what } = await search(bug, values['processor-minutes']);
    const outcome = isFound ? 'found' : 'NOT FOUND';
    console.log(`${outcome} | ${bug.name} | processor time ${processorTime} | ${what}`);
    if (!isFound) process.exitCode = 1;
  }
}

if (values.help) console.log(help);
else {
  const wanted = bugs.filter(isWanted);
  const side = () => searchOneByOne(wanted);
  await Promise.all(Array.from({ length: Number(values['at-once']) }, side));
}
