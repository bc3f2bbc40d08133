/** `pileus sim`: runs seeds, and prints each violation with the command that replays it. */

import * as fs from 'node:fs';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { brokenInvariants } from '#common';
import { decodeRingFile } from '#ring';
import { simulateFailover } from './failover/simulation.ts';
import { simulateGateways } from './gateways/simulation.ts';
import { simulateLeases } from './leases/simulation.ts';
import { simulateMemberRecord } from './members/record/simulation.ts';
import { simulateMembers } from './members/simulation.ts';
import { simulateObjects } from './objects/simulation.ts';
import { type RebuildOptions, simulateRebuilds } from './rebuilds/simulation.ts';
import { simulateRegionIdentity } from './regions/identity/simulation.ts';
import { simulateRegionLink } from './regions/link/simulation.ts';
import { simulateRegions } from './regions/simulation.ts';
import { simulate, simulateMachineLoss, simulateRollbacks } from './simulation/simulation.ts';
import { Verdicts } from './simulation/verdicts.ts';
import { simulateVolumes } from './volumes/simulation.ts';

// Otherwise every 64 MiB of new buffers causes a full GC, which takes 40 % of the CPU time.
setFlagsFromString('--external-memory-accounted-in-global-limit');

const worlds = {
  cluster: simulate,
  failover: simulateFailover,
  quorums: simulateMachineLoss,
  rollbacks: simulateRollbacks,
  leases: simulateLeases,
  members: simulateMembers,
  'member-record': simulateMemberRecord,
  objects: simulateObjects,
  volumes: simulateVolumes,
  gateways: simulateGateways,
  regions: simulateRegions,
  'region-link': simulateRegionLink,
  'region-identity': simulateRegionIdentity,
  rebuilds: (options: RebuildOptions) => simulateRebuilds({ ...options, onResult: console.log }),
};
type World = keyof typeof worlds;
const isWorld = (name: string): name is World => name in worlds;

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    step: { type: 'string', default: '1' },
    days: { type: 'string', default: '1' },
    minutes: { type: 'string' },
    /** A limit on CPU time, which other load on the machine does not distort. */
    'processor-minutes': { type: 'string' },
    ring: { type: 'string' },
    workers: { type: 'string' },
    /** Comma-separated simulations. The default is all except the slow `rebuilds`. */
    only: {
      type: 'string',
      default: Object.keys(worlds)
        .filter((name) => name !== 'rebuilds')
        .join(),
    },
    /** Kinds of fault and of operation to exclude. */
    without: { type: 'string', default: '' },
    events: { type: 'boolean', default: false },
  },
});
const first = Number(values.seed);
const days = Number(values.days);
const step = Number(values.step);
const end = first + Number(values.seeds) * step;
const limitMs = Number(values.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
const processorMsMax = Number(values['processor-minutes'] ?? Number.POSITIVE_INFINITY) * 60_000;
const ring =
  values.ring === undefined ? {} : { ring: decodeRingFile(fs.readFileSync(values.ring)) };
const workers = values.workers === undefined ? {} : { workers: Number(values.workers) };
const startMs = performance.now();
let daysDone = 0;
const verdicts = new Verdicts();

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

const isOver = () => performance.now() - startMs >= limitMs || processorMs() >= processorMsMax;

/** False if a guarantee was violated. */
async function run(world: World, seed: number): Promise<boolean> {
  const beganMs = performance.now();
  const onEvent = values.events ? { onEvent: (line: string) => console.log(line) } : {};
  const without = values.without.split(',');
  // Also covers exceptions from background work, which no caller awaits.
  const reportCrash = () =>
    console.log(`seed ${seed}: ${world} crashed\n${replayCommand(world, seed)}`);
  process.once('uncaughtExceptionMonitor', reportCrash);
  const broken = new Set<string>();
  const noteBroken = (message: unknown) => broken.add(String(message));
  brokenInvariants.subscribe(noteBroken);
  const report = await worlds[world]({ seed, days, without, ...ring, ...workers, ...onEvent });
  process.off('uncaughtExceptionMonitor', reportCrash);
  brokenInvariants.unsubscribe(noteBroken);
  const violations = [...broken, ...report.violations];
  daysDone += report.days;
  verdicts.add(report.verdicts);
  const tookS = ((performance.now() - beganMs) / 1000).toFixed(1);
  console.log(
    `seed ${seed}: ${world}, ${report.days.toFixed(2)} days in ${tookS} s, ${report.operations} operations, ${report.faults} faults, ${report.messages} messages, ${report.reclaimedBlobs} orphans reclaimed, trace ${report.trace}`,
  );
  if (violations.length === 0) return true;
  for (const violation of violations) console.log(`  ${violation}`);
  console.log(replayCommand(world, seed));
  return false;
}

function replayCommand(world: World, seed: number): string {
  const more = [
    ...(values.ring === undefined ? [] : [`--ring ${values.ring}`]),
    ...(values.workers === undefined ? [] : [`--workers ${values.workers}`]),
    ...(values.without === '' ? [] : [`--without ${values.without}`]),
  ];
  const words = ['./pileus sim', `--only ${world} --seed ${seed} --days ${days}`, ...more];
  return `To replay it: ${words.join(' ')} --events`;
}

function summary(): string {
  const minutes = (performance.now() - startMs) / 60_000;
  const perMinute = (daysDone / minutes).toFixed(1);
  const processorS = (processorMs() / 1000).toFixed(0);
  return `${daysDone.toFixed(1)} cluster-days, ${perMinute} a minute; ${verdicts}; processor time ${processorS} s`;
}

process.on('exit', () => {
  if (verdicts.isVague) process.exitCode = 1;
  console.log(summary());
});
// A single seed may outlast the time limit.
setInterval(() => {
  if (isOver()) process.exit();
}, 1000).unref();

const chosen = values.only.split(',').filter(isWorld);
search: for (let seed = first; seed < end && !isOver(); seed += step)
  for (const world of chosen)
    if (!(await run(world, seed))) {
      process.exitCode = 1;
      break search;
    }
