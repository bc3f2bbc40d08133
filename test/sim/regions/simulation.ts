/** Asynchronous buckets in three regions with clock skew, long cuts and a lost region. */
// These modules load lazily otherwise, which would take real time.
import '../../../cluster/feed/quorum-feed.ts';
import '../../../replicator/feed/follower-election.ts';
import { isFailure } from '#common';
import { drive } from '../simulation/drive.ts';
import type { SimulationOptions, SimulationReport } from '../simulation/simulation.ts';
import { Verdicts } from '../simulation/verdicts.ts';
import { checkRegions, settle, steadyBuckets } from './checks.ts';
import { changeFreely, changeSettings, operations } from './clients.ts';
import { faults, heal, loseRegion } from './faults.ts';
import { account, History } from './history.ts';
import { RegionsWorld } from './regions-world.ts';

const hourMs = 3_600_000;
const episodesPerDay = 3;
const stepsPerStorm = 100;

/** A day stands for three episodes, each of which may skip a month. */
export async function simulateRegions({
  seed,
  days,
  without = [],
  onEvent,
}: SimulationOptions): Promise<SimulationReport> {
  const world = new RegionsWorld(seed, onEvent);
  const history = new History(world);
  const run = async () => {
    await prepare(world, history);
    for (
      let episodes = 0;
      episodes < days * episodesPerDay && world.violations.length === 0;
      episodes++
    )
      await episode(world, history, without);
  };
  for (const region of world.all) await region.createRecord();
  await drive(world.time, world, run());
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

async function prepare(world: RegionsWorld, history: History): Promise<void> {
  for (const region of world.all)
    region.setSkew(world.pick([0, 0.3, -2, 600, -86_400, 40 * 86_400]) * 1e6);
  await world.start();
  const region = world.pick(world.all);
  const member = region.member();
  const names = world.all.map(({ name }) => name);
  await member.buckets.policies.add({ name: 'all', regions: names });
  await member.buckets.policies.add({
    name: 'two',
    regions: [region.name, world.pick(names.filter((name) => name !== region.name))],
  });
  for (const name of steadyBuckets) {
    const system = name === 'versioned' ? { versioning: 'enabled' } : {};
    await world
      .pick(world.all)
      .member()
      .objects.containers.create({ account, name, system, policy: 'all' });
  }
  const { container } = await member.objects.containers.create({ account, name: 'changing' });
  for (let steps = 0; steps < 12; steps++)
    await (world.random.below(12) === 0 ? changeSettings : changeFreely)({
      world,
      history,
      region,
      member,
    });
  await member.buckets.setPolicy(container, 'all');
}

async function episode(
  world: RegionsWorld,
  history: History,
  without: readonly string[],
): Promise<void> {
  const happens = (what: string, oneIn: number) =>
    world.random.below(oneIn) === 0 && !without.includes(what);
  await storm(world, history, without);
  if (happens('long-cut', 2)) {
    faults.isolate?.(world, world.pick(world.regions));
    await storm(world, history, [...without, 'reconnect']);
    world.note('30 days pass');
    await world.skip(30 * 24 * hourMs);
    await storm(world, history, without);
  }
  if (world.regions.length === 3 && happens('lost-region', 5)) {
    await loseRegion(world);
    await storm(world, history, without);
  }
  world.note('faults end');
  heal(world);
  await world.time.sleep(25_000);
  await world.skip(60_000);
  await settle(world);
  await checkRegions(world, history);
  if (!happens('purge', 2)) return;
  world.note('deletion records are purged, then old offers arrive');
  for (let rounds = 0; rounds < 2; rounds++) {
    await world.skip(2 * hourMs);
    await settle(world);
  }
  await world.replay();
  await checkRegions(world, history);
}

/** Requests are not awaited, because those of a killed member never end. */
async function storm(
  world: RegionsWorld,
  history: History,
  without: readonly string[],
): Promise<void> {
  const chosen = <T>(table: Readonly<Record<string, T>>) =>
    Object.entries(table).filter(([name]) => !without.includes(name));
  const weighted = chosen(operations).flatMap(([, [weight, operation]]) =>
    Array.from({ length: weight }, () => operation),
  );
  const start = async (work: () => unknown) => {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') world.failure ??= error;
    }
  };
  for (let steps = 0; steps < stepsPerStorm; steps++) {
    const region = world.pick(world.regions);
    world.counts.operations += 1;
    void start(() => world.pick(weighted)({ world, history, region, member: region.member() }));
    void start(() => history.believeLag(region, steadyBuckets));
    if (world.random.below(12) === 0) {
      const [name, fault] = world.pick(chosen(faults));
      world.counts.faults += 1;
      world.note(`fault ${name} in ${region.name}`);
      void start(() => fault(world, region));
    }
    await world.time.sleep(world.pick([2, 30, 700]));
  }
}
