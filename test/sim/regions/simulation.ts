/** Asynchronous buckets in regions with clock skew, long cuts, rollbacks and losses. */
// These modules load lazily otherwise, which would take real time.
import '../../../quorum/feed/quorum-feed.ts';
import '../../../replicator/feed/follower-election.ts';
import { isFailure, type Random, seededRandom } from '#common';
import { driveUntilViolation } from '../simulation/drive.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Verdicts } from '../simulation/verdicts.ts';
import { Attributes } from './attributes.ts';
import { checkRegions, settle } from './checks.ts';
import { changeFreely, changeSettings, clientIn, operations, writeOnce } from './clients.ts';
import { loseRegion, moveLeftovers, replaceRegion, rollBack } from './disasters.ts';
import { Expiry, lifecycleFields } from './expiry.ts';
import { applyPolicy, faults, heal } from './faults.ts';
import { account, History, steadyBuckets } from './history.ts';
import { RegionsWorld } from './regions-world.ts';
import { believeLags, reportOperations, verifyAfterLostRow, waitForPeer } from './reports.ts';

interface Scene {
  readonly world: RegionsWorld;
  readonly history: History;
  readonly attributes: Attributes;
  readonly expiry: Expiry;
  /** Chooses the events of episodes, so that a change of the product does not change them. */
  readonly plan: Random;
  readonly without: readonly string[];
  /** The operation that makes up half of the episode's requests. */
  readonly focus?: string;
}

const hourMs = 3_600_000;
const episodesPerDay = 3;
/** Rare interleavings need many requests for the same few objects. */
const focuses = [
  'overwrite',
  'change-version',
  'change-freely',
  'brief-bucket',
  'attributes',
  'change-expiring',
];
const skewsS = [0, 0.3, -2, 600, -86_400, 40 * 86_400];

/** A day stands for three episodes, each of which may skip a month. */
export async function simulateRegions({
  seed,
  days,
  without = [],
  onEvent,
}: SimulationOptions): Promise<SimulationReport> {
  const plan = seededRandom(seed + 2 ** 31);
  const world = new RegionsWorld({ seed, size: 2 + plan.below(2), onEvent });
  const scene = {
    world,
    history: new History(world),
    attributes: new Attributes(world),
    expiry: new Expiry(world),
    plan,
    without,
  };
  const run = async () => {
    await prepare(scene);
    await episode(scene);
    for (let episodes = 1; episodes < days * episodesPerDay; episodes++)
      await episode({ ...scene, focus: world.pick(focuses) });
  };
  for (const region of world.all) await region.createRecord();
  const parts = { time: world.time, network: world, violations: world.violations };
  await driveUntilViolation(parts, (drive) => drive(run()));
  const trace = world.trace.copy().digest('hex').slice(0, 16);
  const violations = [...new Set(world.violations)].slice(0, 10);
  const report = {
    seed,
    violations,
    days: world.nowMs / (24 * hourMs),
    ...world.counts,
    messages: world.network.scene.messages,
    reclaimedBlobs: 0,
    verdicts: new Verdicts(),
    trace,
  };
  world.stop();
  return report;
}

async function prepare(scene: Scene): Promise<void> {
  const { world, expiry } = scene;
  for (const region of world.all) region.setSkew(world.pick(skewsS) * 1e6);
  await world.start();
  const client = clientIn(scene, world.pick(world.regions));
  const { region, member } = client;
  const names = world.regions.map(({ name }) => name);
  await member.buckets.policies.add({ name: 'all', regions: names });
  await member.buckets.policies.add({
    name: 'two',
    regions: [region.name, world.pick(names.filter((name) => name !== region.name))],
  });
  for (const name of steadyBuckets) {
    const versioning = { versioned: 'enabled', suspended: 'suspended' }[name];
    const system = { ...lifecycleFields, ...(versioning && { versioning }) };
    const { containers } = world.pick(world.regions).member().objects;
    await containers.create({ account, name, system, policy: 'all' });
  }
  const { container } = await member.objects.containers.create({ account, name: 'changing' });
  for (let steps = 0; steps < 12; steps++)
    await (world.random.below(12) === 0 ? changeSettings : changeFreely)(client);
  await member.buckets.setPolicy(container, 'all');
  await expiry.runWorkers();
}

async function episode(scene: Scene): Promise<void> {
  const { world, history, plan, without } = scene;
  const happens = (what: string, oneIn: number) =>
    plan.below(oneIn) === 0 && !without.includes(what);
  await scene.attributes.addObjects(clientIn(scene, world.pick(world.regions)));
  for (const region of world.regions) region.takeSnapshot();
  await storm(scene, 100);
  if (happens('long-cut', 3)) {
    faults.isolate?.(world, world.pick(world.regions));
    await storm({ ...scene, without: [...without, 'reconnect'] }, 70);
    // The expirer then reads each hour's notes, so most cuts just outlast a week's retention.
    const cutDays = world.pick([8, 8, 8, 30]);
    world.note(`${cutDays} days pass`);
    await world.skip(cutDays * 24 * hourMs);
    await storm(scene, 70);
  }
  // Every seed has a rollback, however short it is.
  if (happens('rollback', world.rollbacks === 0 ? 1 : 3)) await stormAfterRollback(scene);
  if (happens('rollback', 3)) await stormAfterRollback(scene);
  const isLost =
    happens('lost-region', 4) && world.regions.length === world.size && world.spares.length > 0;
  const lost = isLost ? await loseRegion(world, history) : undefined;
  if (lost !== undefined) await storm(scene, 50);
  await recover(scene);
  const [spare] = world.spares;
  const [isReplaced, keepsName] = [happens('replacement', 1), plan.below(2) === 0];
  if (lost !== undefined && spare !== undefined && isReplaced) {
    await replaceRegion(world, { lost: lost.name, by: keepsName ? lost.name : spare.name });
    await scene.expiry.runWorkers();
    startWaits(scene);
    await storm(scene, 50);
    await recover(scene);
  }
  if (!without.includes('verify'))
    await verifyAfterLostRow(clientIn(scene, world.pick(world.regions)));
  const [isPurged, isRolledBack] = [happens('purge', 2), happens('rollback', 2)];
  if (!isPurged) return;
  world.note('deletion records are purged, then old offers arrive');
  for (let rounds = 0; rounds < 2; rounds++) {
    await world.skip(2 * hourMs);
    await settle(world);
  }
  await world.replay();
  await checkRegions(world, history);
  if (!isRolledBack) return;
  await stormAfterRollback(scene);
  await recover(scene);
}

async function stormAfterRollback(scene: Scene): Promise<void> {
  const { world, history, without } = scene;
  const candidates = world.regions.filter(({ snapshots }) => snapshots.length > 0);
  if (candidates.length === 0 || world.regions.length === 1) return;
  const region = world.pick(candidates);
  await rollBack(world, history, region);
  const link = world.pick(['healed', 'healed', 'cut', 'unchanged']);
  if (link === 'healed') heal(world);
  if (link === 'cut') faults.isolate?.(world, region);
  start(world, () => writeOnce(clientIn(scene, region), 'changing'));
  if (world.random.below(2) === 0 && !without.includes('policy'))
    start(world, async () => {
      await world.time.sleep(world.pick([0, 500, 3_000]));
      await applyPolicy(world, region, world.pick(['default', 'two']));
    });
  startWaits(scene);
  await storm(scene, 50);
}

function startWaits(scene: Scene): void {
  const { world, without } = scene;
  if (without.includes('wait')) return;
  for (const region of world.regions) start(world, () => waitForPeer(clientIn(scene, region)));
}

async function recover({ world, history, expiry }: Scene): Promise<void> {
  world.note('faults end');
  heal(world);
  await world.time.sleep(25_000);
  await world.skip(60_000);
  await settle(world, () => moveLeftovers(world));
  const checkFreed = await expiry.freeDueObjects();
  await checkRegions(world, history);
  await checkFreed();
}

async function storm(scene: Scene, steps: number): Promise<void> {
  const { world, attributes, expiry, without } = scene;
  const chosen = <T>(table: Readonly<Record<string, T>>) =>
    Object.entries(table).filter(([name]) => !without.includes(name));
  const tables = [operations, attributes.operations, expiry.operations, reportOperations];
  const kinds = tables.flatMap(chosen);
  const total = kinds.reduce((sum, [, [weight]]) => sum + weight, 0);
  const weighted = kinds.flatMap(([name, [weight, operation]]) =>
    Array.from({ length: name === scene.focus ? total - weight : weight }, () => operation),
  );
  for (let step = 0; step < steps; step++) {
    const client = clientIn(scene, world.pick(world.regions));
    world.counts.operations += 1;
    start(world, () => world.pick(weighted)(client));
    start(world, () => believeLags(client));
    if (world.random.below(12) === 0) {
      const [name, fault] = world.pick(chosen(faults));
      world.counts.faults += 1;
      world.note(`fault ${name} in ${client.region.name}`);
      start(world, async () => fault(world, client.region));
    }
    await world.time.sleep(world.pick([2, 30, 700]));
  }
}

/** Requests are not awaited, because those of a killed member never end. */
function start(world: RegionsWorld, work: () => Promise<unknown>): void {
  work().catch((error: unknown) => {
    if (!isFailure(error) || error.kind === 'bug') world.failure ??= error;
  });
}
