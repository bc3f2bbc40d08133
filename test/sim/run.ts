/** `pileus sim`: runs seeds, and prints each violation with the command that replays it. */

import * as fs from 'node:fs';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import './product/dynamic-imports.ts';
import './product/pure-functions.ts';
import { shrink } from './product/shrink.ts';
import type { ProductReport } from './product/simulation.ts';
import type { RebuildOptions } from './rebuilds/simulation.ts';
import type { SimulationReport } from './simulation/simulation.ts';
import { Verdicts } from './simulation/verdicts.ts';

// Otherwise every 64 MiB of new buffers causes a full GC, which takes 40 % of the CPU time.
setFlagsFromString('--external-memory-accounted-in-global-limit');

// The product is loaded only now, through the hook of `dynamic-imports.ts`.
const { brokenInvariants } = await import('#common');
const { decodeRingFile } = await import('#ring');

const worlds = {
  product: async () => (await import('./product/simulation.ts')).simulateProduct,
  cluster: async () => (await import('./simulation/simulation.ts')).simulate,
  owners: async () => (await import('./owners/simulation.ts')).simulateOwners,
  'mixed-owners': async () => (await import('./owners/simulation.ts')).simulateMixedOwners,
  failover: async () => (await import('./failover/simulation.ts')).simulateFailover,
  rollbacks: async () => (await import('./simulation/simulation.ts')).simulateRollbacks,
  leases: async () => (await import('./leases/simulation.ts')).simulateLeases,
  members: async () => (await import('./members/simulation.ts')).simulateMembers,
  'member-record': async () =>
    (await import('./members/record/simulation.ts')).simulateMemberRecord,
  objects: async () => (await import('./objects/simulation.ts')).simulateObjects,
  volumes: async () => (await import('./volumes/simulation.ts')).simulateVolumes,
  gateways: async () => (await import('./gateways/simulation.ts')).simulateGateways,
  regions: async () => (await import('./regions/simulation.ts')).simulateRegions,
  'region-link': async () => (await import('./regions/link/simulation.ts')).simulateRegionLink,
  rebuilds: async () => {
    const { simulateRebuilds } = await import('./rebuilds/simulation.ts');
    return (options: RebuildOptions) => simulateRebuilds({ ...options, onResult: console.log });
  },
};
type World = keyof typeof worlds;
const isWorld = (name: string): name is World => name in worlds;

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    step: { type: 'string', default: '1' },
    days: { type: 'string' },
    profile: { type: 'string' },
    'shrink-minutes': { type: 'string', default: '0' },
    'keep-going': { type: 'boolean', default: false },
    minutes: { type: 'string' },
    /** A limit on CPU time, which other load on the machine does not distort. */
    'processor-minutes': { type: 'string' },
    ring: { type: 'string' },
    workers: { type: 'string' },
    /** Comma-separated simulations. The default is all except `byName`. */
    only: { type: 'string' },
    /** Kinds of fault and of operation to exclude. */
    without: { type: 'string', default: '' },
    events: { type: 'boolean', default: false },
    /** Runs each seed again, which must take the same course. */
    twice: { type: 'boolean', default: false },
    /** The days, milliseconds, exit status and runs of the process that this one replaces. */
    resume: { type: 'string', default: '0,0,0,0' },
  },
});
// The product simulation builds its own rings.
const { product: _product, ...withRings } = worlds;
const possible = values.ring === undefined ? worlds : withRings;
/** One is slow, and the other needs the repository's history. */
const byName = ['rebuilds', 'mixed-owners'];
const usual = Object.keys(possible).filter((one) => !byName.includes(one));
const names = values.only?.split(',') ?? usual;
const chosen = names.filter(isWorld);
refuseUnknown(values.ring === undefined ? 'simulation' : 'simulation for a ring', names, possible);
if (values.profile !== undefined)
  refuseUnknown('profile', [values.profile], (await import('./product/blueprint.ts')).profiles);
const first = Number(values.seed);
const daysOf = (world: World) => Number(values.days ?? (world === 'product' ? 90 : 1));
const [seeds, step] = [Number(values.seeds), Number(values.step)];
const residentBytesMax = 2 * 2 ** 30;
const limitMs = Number(values.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
const processorMsMax = Number(values['processor-minutes'] ?? Number.POSITIVE_INFINITY) * 60_000;
const ring =
  values.ring === undefined ? {} : { ring: decodeRingFile(fs.readFileSync(values.ring)) };
const workers = values.workers === undefined ? {} : { workers: Number(values.workers) };
const [daysBefore = 0, msBefore = 0, statusBefore = 0, runsBefore = 0] = values.resume
  .split(',')
  .map(Number);
const startMs = performance.now() - msBefore;
let [daysDone, runsDone] = [daysBefore, runsBefore];
process.exitCode = statusBefore;
let isShrinking = false;
const verdicts = new Verdicts();

function refuseUnknown(what: string, names: readonly string[], known: object): void {
  const unknown = names.find((name) => !Object.hasOwn(known, name));
  if (unknown === undefined) return;
  console.error(`There is no ${what} "${unknown}". Choose from ${Object.keys(known).join(', ')}.`);
  process.exit(2);
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

const isOver = () => performance.now() - startMs >= limitMs || processorMs() >= processorMsMax;

/** False if a guarantee was violated. */
async function run(world: World, seed: number): Promise<boolean> {
  const simulate = await worlds[world]();
  const beganMs = processorMs();
  const onEvent = values.events ? { onEvent: (line: string) => console.log(line) } : {};
  const without = values.without.split(',').filter((name) => name !== '');
  // Also covers exceptions from background work, which no caller awaits.
  const reportCrash = () =>
    console.log(`seed ${seed}: ${world} crashed\n${replayCommand(world, seed, without)}`);
  if (world !== 'product') process.once('uncaughtExceptionMonitor', reportCrash);
  const broken = new Set<string>();
  const noteBroken = (message: unknown) => broken.add(String(message));
  brokenInvariants.subscribe(noteBroken);
  const options = { seed, days: daysOf(world), profile: values.profile, ...ring, ...workers };
  // The time limit may end the process before the seed or its replay has ended.
  const reportUnfinished = () => {
    if (broken.size === 0) return;
    for (const violation of broken) console.log(`  ${violation}`);
    console.log(replayCommand(world, seed, without));
    process.exitCode = 1;
  };
  process.prependListener('exit', reportUnfinished);
  const report = await simulate({ ...options, without, ...onEvent });
  for (const violation of report.violations) broken.add(violation);
  const tookS = ((processorMs() - beganMs) / 1000).toFixed(1);
  const replay = values.twice ? await simulate({ ...options, without }) : report;
  process.off('uncaughtExceptionMonitor', reportCrash).off('exit', reportUnfinished);
  brokenInvariants.unsubscribe(noteBroken);
  const violations = [...broken, ...findDivergence(report, replay)];
  runsDone += 1;
  daysDone += report.days;
  verdicts.add(report.verdicts);
  console.log(
    `seed ${seed}: ${world}, ${report.days.toFixed(2)} days in ${tookS} s, ${report.operations} operations, ${report.faults} faults, ${report.messages} messages, trace ${report.trace}`,
  );
  if (violations.length === 0) return true;
  for (const violation of violations) console.log(`  ${violation}`);
  console.log(replayCommand(world, seed, without));
  const shrinkUntilMs = performance.now() + Number(values['shrink-minutes']) * 60_000;
  if (!isShrinkable(report) || values['shrink-minutes'] === '0' || values.events) return false;
  console.log(`Shrinking it for up to ${values['shrink-minutes']} minutes`);
  isShrinking = true;
  const simulateProduct = await worlds.product();
  const again = (more: readonly string[]) =>
    simulateProduct({ ...options, without: [...without, ...more] });
  const shrunk = await shrink(report, again, () => performance.now() > shrinkUntilMs);
  isShrinking = false;
  const {
    features,
    operations,
    faults,
    violations: [first],
  } = shrunk.report;
  console.log(
    `It also fails with ${operations} operations and ${faults} faults, and only: ${features.join(' ')}`,
  );
  console.log(`  ${first}\n${replayCommand(world, seed, [...without, ...shrunk.without])}`);
  return false;
}

function findDivergence(run: SimulationReport, replay: SimulationReport): string[] {
  // In some simulations, the trace has neither the violations nor every request.
  const outcomeOf = ({ violations, operations, messages }: SimulationReport) =>
    `${operations} operations, ${messages} messages and the violations [${violations}]`;
  if (run.trace === replay.trace)
    return outcomeOf(run) === outcomeOf(replay)
      ? []
      : [`replay: the second run has ${outcomeOf(replay)}`];
  const notesOf = (report: SimulationReport | ProductReport) =>
    'notes' in report ? report.notes : [];
  const [one, other] = [notesOf(run), notesOf(replay)];
  const at = one.findIndex((note, at) => note !== other[at]);
  const where =
    at < 0 ? '' : `. After\n    ${one[at - 1]}\n  they differ:\n    ${one[at]}\n    ${other[at]}`;
  return [`replay: the second run has the trace ${replay.trace}${where}`];
}

const isShrinkable = (report: SimulationReport): report is ProductReport =>
  'features' in report && report.violations.length > 0;

function replayCommand(world: World, seed: number, without: readonly string[]): string {
  const more = [
    ...(values.profile === undefined ? [] : [`--profile ${values.profile}`]),
    ...(values.ring === undefined ? [] : [`--ring ${values.ring}`]),
    ...(values.workers === undefined ? [] : [`--workers ${values.workers}`]),
    ...(without.length === 0 ? [] : [`--without ${without}`]),
  ];
  const words = [
    './pileus sim',
    `--only ${world} --seed ${seed} --seeds 1 --days ${daysOf(world)}`,
    ...more,
  ];
  return `To replay it: ${words.join(' ')} --events`;
}

function summary(): string {
  const minutes = (performance.now() - startMs) / 60_000;
  const perMinute = (daysDone / minutes).toFixed(1);
  const processorS = (processorMs() / 1000).toFixed(0);
  return `${daysDone.toFixed(1)} cluster-days, ${perMinute} a minute; ${runsDone} seeds finished; ${verdicts}; processor time ${processorS} s`;
}

process.on('exit', () => {
  if (verdicts.isVague) process.exitCode = 1;
  if (runsDone === 0) process.exitCode ||= 1;
  console.log(summary());
});
// A single seed may outlast the time limit.
setInterval(() => {
  if (isOver() && !isShrinking) process.exit();
}, 1000).unref();

/** The product's modules keep parts of each cloud, and twenty would fill the heap. */
function continueInNewProcess(done: number): void {
  const { execPath, execArgv, argv, exitCode } = process;
  const state = [daysDone, performance.now() - startMs, verdicts.isVague ? 1 : exitCode, runsDone];
  const rest = [`--seed=${first + done * step}`, `--seeds=${seeds - done}`, `--resume=${state}`];
  process.execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1), ...rest]);
}

search: for (let count = 0; count < seeds && !isOver(); count++) {
  if (count > 0 && process.memoryUsage.rss() > residentBytesMax) continueInNewProcess(count);
  for (const world of chosen)
    if (!(await run(world, first + count * step))) {
      process.exitCode = 1;
      if (!values['keep-going']) break search;
    }
}
