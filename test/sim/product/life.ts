/**
 * The life of one cloud:
 *
 * 1. The first machine starts, the others join, and users create buckets and volumes.
 * 2. Each episode has clients and faults, then the operator's remedies and the checks, and then
 *    days or weeks without load.
 * 3. A last episode may fill the disks. The cloud then has a quiet day, and may end with a
 *    disaster or with the deletion of everything.
 */
import type { CloudStatus } from '#membership/status/cloud-status';
import { sectionsOf } from './blueprint.ts';
import {
  checkAgreement,
  checkDisaster,
  checkFullDisks,
  checkNoticed,
  checkQuietDay,
} from './checks.ts';
import { Users } from './clients/users.ts';
import { between, pick } from './draws.ts';
import { injectFaults } from './faults.ts';
import { Operator } from './operator/operator.ts';
import { Remedies } from './operator/remedies.ts';
import type { Scene } from './scene.ts';
import { dayMs, type World } from './world.ts';

export async function live(world: World, days: number): Promise<void> {
  const { features } = world.blueprint;
  const operator = new Operator(world);
  const remedies = new Remedies(world, operator);
  const sceneOf = (name: string) => ({ world, operator, remedies, random: world.randomFor(name) });
  let status = await found(sceneOf('founding'));
  const users = await Users.create(world, operator);
  const episodes = [...features].filter((name) => name.startsWith('episode-'));
  for (const name of episodes) {
    if (status === undefined) return;
    world.note(name.toUpperCase());
    const scene = sceneOf(name);
    await runEpisode(scene, users, status);
    await rest(scene, users, (days * dayMs) / episodes.length);
    status = await remedies.restoreHealth();
  }
  const scene = sceneOf('end');
  if (features.has('filling')) await checkFullDisks(scene, users);
  await checkQuietDay(scene, users);
  if (features.has('disaster')) await checkDisaster(scene, users);
}

async function found({ world, remedies }: Scene): Promise<CloudStatus | undefined> {
  const [plan, ...others] = world.blueprint.hosts;
  if (plan === undefined) return undefined;
  const first = world.addHost(plan);
  const text = JSON.stringify(sectionsOf(world.blueprint.values));
  await first.command(({ files, path }) =>
    files.writeFileSync(path('settings.yaml'), text, { flush: true }),
  );
  first.up();
  while (first.cloud === undefined && first.refusal === undefined) await world.time.sleep(100);
  if (first.refusal !== undefined)
    world.report('availability', `the first start fails: ${first.refusal}`);
  for (const other of others) await remedies.addMember(other);
  return await remedies.restoreHealth();
}

async function runEpisode(scene: Scene, users: Users, before: CloudStatus): Promise<void> {
  const { world, random, remedies } = scene;
  const { features } = world.blueprint;
  const durationMs = between(random, 8000, 40_000);
  world.calmSinceMs = world.nowMs + 2000;
  const stop = users.start(random);
  const flurries: Promise<void>[] = [];
  const during = (ended: Promise<unknown>) => flurries.push(users.flurry(ended));
  await Promise.all([
    world.time.sleep(durationMs),
    random.below(4) > 0 && injectFaults(scene, before, { durationMs, during }),
    features.has('bursts') && users.burst(random, durationMs),
    features.has('resharding') && reshard(scene, users, world.nowMs + durationMs),
    features.has('leaps') && random.below(2) === 0 && stutter(scene),
  ]);
  const stopped = stop();
  await checkNoticed(scene);
  await remedies.restoreHealth();
  await Promise.all([stopped, ...flurries]);
  await users.settle(0.2);
  await checkAgreement(scene);
}

/** Splits and merges buckets while they are used. */
async function reshard({ world, operator, random }: Scene, users: Users, untilMs: number) {
  const everyMs = (untilMs - world.nowMs) / between(random, 3, 30);
  while (world.nowMs < untilMs) {
    // One bucket is hot for the cloud's whole life.
    const container = random.below(2) === 0 ? 'archive' : pick(random, users.buckets);
    const bucket = { account: users.accountName, container };
    if (random.below(3) === 0) await operator.attempt('container-merge', bucket);
    else await operator.attempt('container-split', { ...bucket, shards: 2 + random.below(7) });
    await world.time.sleep(2 * everyMs * random.unit());
  }
}

/** Hours pass again and again under load, so that the slow jobs run beside the clients. */
async function stutter({ world, random }: Scene): Promise<void> {
  for (let leaps = 2 + random.below(5); leaps > 0; leaps--) {
    await world.time.sleep(between(random, 2000, 10_000));
    await world.leap(between(random, 60_000, 2 * dayMs));
  }
}

/** Days without clients, in a few leaps. Sometimes the whole cloud is switched off for one. */
async function rest(scene: Scene, users: Users, durationMs: number): Promise<void> {
  const { world, random } = scene;
  const { features } = world.blueprint;
  const leaps = 1 + random.below(2);
  for (let leap = 0; leap < leaps; leap++) {
    const isOff = features.has('power-loss') && random.below(6) === 0;
    if (isOff) for (const host of world.present) host.losePower();
    await world.leap(durationMs / leaps);
    for (const host of world.present) host.up();
    await Promise.all([
      world.time.sleep(4000),
      features.has('resharding') && reshard(scene, users, world.nowMs + 6000),
    ]);
  }
}
