/**
 * Simulates whole members of `pileus up --only storage`. It needs a process with nothing else to
 * do, so tests start `run.ts`.
 */
import * as fs from 'node:fs';
import { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkObjectDeletions } from '../simulation/object-deletions.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { drawBlueprint, type Restrictions } from './blueprint.ts';
import { imports } from './dynamic-imports.ts';
import { faultKinds } from './faults.ts';
import { live } from './life.ts';
import { watchRealWork } from './real-work.ts';
import { dayMs, World } from './world.ts';

export interface ProductReport extends SimulationReport {
  /** What `without` could remove. */
  readonly features: readonly string[];
  readonly notes: readonly string[];
}

/** A seed that needs more has hung. Most take a tenth of it. */
const eventsMax = 5_000_000;
/** It holds SQLite's files. All seeds use one name, so that none keeps another's servers alive. */
const folder = join(tmpdir(), `pileus-sim-${String(process.pid).padStart(7, '0')}`);

export async function simulateProduct(
  options: SimulationOptions & Restrictions,
): Promise<ProductReport> {
  const blueprint = drawBlueprint(options.seed, faultKinds, options);
  const world = new World(blueprint, folder, options.onEvent);
  const { seed, hosts, values, features } = blueprint;
  const chosen = [...features].filter((name) => !(name in values));
  world.note(`${chosen.join(' ')}\n${JSON.stringify(hosts)}\n${JSON.stringify(values)}`);
  const restore = isolate(world);
  const endChecks = checkObjectDeletions((violation) => world.report('data', violation));
  const removeFolder = () => fs.rmSync(folder, { recursive: true, force: true });
  process.once('exit', removeFolder);
  await drive(world, () => live(world, options.days));
  const report = {
    ...{ seed, features: [...features], violations: [...world.violations], trace: world.digest() },
    notes: world.notes,
    days: world.nowMs / dayMs,
    operations: world.counts.get('operations') ?? 0,
    faults: world.counts.get('faults') ?? 0,
    messages: world.network.messages,
    reclaimedBlobs: 0,
    verdicts: world.verdicts,
  };
  for (const host of world.hosts) host.process?.end('exit');
  // Node.js and the product's modules keep references to some dead processes.
  for (const host of world.hosts) for (const drive of host.drives) drive.discard();
  process.off('exit', removeFolder);
  removeFolder();
  restore();
  endChecks();
  return report;
}

/**
 * Fires one timer whenever the event loop is empty. It is empty only when all callbacks of the last
 * timer have run, so the speed of this machine decides nothing.
 */
function drive(world: World, work: () => Promise<void>): Promise<void> {
  let [events, isOver] = [0, false];
  const crashed = (error: Error) => {
    if (world.violations.length === 0) world.report('crash', `uncaught: ${error.stack}`);
  };
  process.on('uncaughtException', crashed);
  work().then(() => {
    isOver = true;
  }, crashed);
  return new Promise((resolve) => {
    const step = () => {
      setImmediate(() => {});
      if (isOver || world.violations.length > 0) {
        process.off('beforeExit', step).off('uncaughtException', crashed);
        resolve();
      } else if (++events > eventsMax || !world.time.step())
        world.report('availability', 'the run does not end');
    };
    process.on('beforeExit', step);
  });
}

/** Finalizers send messages, at times that V8's garbage collector would choose. */
class NeverFinalized extends FinalizationRegistry<unknown> {
  constructor() {
    super(() => {});
  }
}

/** Nothing may reach the real network or thread pool, follow the real time, or read variables. */
function isolate(world: World): () => void {
  const { settle } = imports;
  imports.settle = () => world.time.sleep(0);
  const realRegistry = FinalizationRegistry;
  Object.assign(globalThis, { FinalizationRegistry: NeverFinalized });
  const [{ listen }, { connect, setTimeout }] = [Server.prototype, Socket.prototype];
  const refuse = () => {
    throw new Error('a simulated process uses the real network');
  };
  Object.assign(Server.prototype, { listen: refuse });
  Object.assign(Socket.prototype, {
    connect: refuse,
    setTimeout(this: Socket) {
      return this;
    },
  });
  for (const name of Object.keys(process.env))
    if (name.startsWith('PILEUS_')) delete process.env[name];
  // As root, a simulated member would install packages on the real machine.
  process.env.PILEUS_INSTALLS = 'no';
  const unwatch = watchRealWork((what) =>
    world.report('replay', `work ran on the real machine: ${what}`),
  );
  return () => {
    unwatch();
    imports.settle = settle;
    Object.assign(globalThis, { FinalizationRegistry: realRegistry });
    Object.assign(Server.prototype, { listen });
    Object.assign(Socket.prototype, { connect, setTimeout });
  };
}
