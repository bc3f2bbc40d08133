/**
 * Crashes the engine at every disk and cluster operation of random histories. Recovery must yield a
 * prefix of the writes, with all flushed ones after a power loss, and all acknowledged ones after a
 * kill.
 */
// @slow

import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '#common';
import { casesOf } from '../../common/testing/cases.ts';
import { EngineFixture, smallSettings, volumeId } from '../testing/engine-fixture.ts';
import type { Engine } from './engine.ts';
import type { Volume } from './volume.ts';

const sizeBytes = 160 * 1024;

/**
 * Random sectors with frequent flushes, or repeated overwrites with ample memory. `crowded` is the
 * first on a nearly full cluster, where the cleaner empties segments instead of ordering ranges.
 * `streaming` mostly continues its last write and flushes, which makes short segments.
 */
type Habit = 'scattered' | 'crowded' | 'repeated' | 'streaming';

/** The kind of the first crash. Later ones are of either kind. */
type End = 'power' | 'kill';

const roomy = { ...smallSettings, segmentBuffersMax: 16, volumeSegmentsMax: 12 };
const settingsOf = {
  scattered: smallSettings,
  crowded: smallSettings,
  repeated: roomy,
  streaming: { ...roomy, segmentBytes: 128 * 1024 },
};

/** The volume's writes, and how many of them were flushed and acknowledged. */
class History {
  readonly latest = Buffer.alloc(sizeBytes);
  flushed = 0;
  acknowledged = 0;
  /** Where a sequential write continues. */
  cursor = 0;
  private readonly changes: ((state: Buffer) => void)[] = [];

  get length(): number {
    return this.changes.length;
  }

  apply(change: (state: Buffer) => void): void {
    change(this.latest);
    this.changes.push(change);
  }

  /** The length of the longest prefix that matches the content, or -1. */
  find(content: Buffer): number {
    // Replayed each time, because a copy after each write would dominate the run time.
    const state = Buffer.alloc(sizeBytes);
    let extent = state.equals(content) ? 0 : -1;
    for (const [at, change] of this.changes.entries()) {
      change(state);
      if (state.equals(content)) extent = at + 1;
    }
    return extent;
  }

  /** Truncates the history to the recovered prefix. */
  cut(length: number, content: Buffer): void {
    this.changes.length = length;
    content.copy(this.latest);
  }
}

async function settle(world: EngineFixture, work: Promise<unknown>): Promise<boolean> {
  let done = false;
  let failed: unknown;
  work.then(
    () => {
      done = true;
    },
    (error: unknown) => {
      failed = error;
    },
  );
  while (!done && world.after === undefined) {
    if (failed !== undefined) throw failed;
    await world.clock.advance(50);
  }
  return done && world.after === undefined;
}

async function step(
  world: EngineFixture,
  volume: Volume,
  history: History,
  random: Random,
  habit: Habit,
): Promise<boolean> {
  const done = await doSomething(world, volume, history, random, habit);
  if (done) history.acknowledged = history.length;
  return done;
}

async function flush(world: EngineFixture, volume: Volume, history: History): Promise<boolean> {
  const goal = history.length;
  const done = await settle(world, volume.flush());
  if (done) history.flushed = goal;
  return done;
}

async function stream(
  world: EngineFixture,
  volume: Volume,
  history: History,
  random: Random,
): Promise<boolean> {
  const data = Buffer.alloc((8 + random.below(112)) * 512, random.bytes(24));
  const offset = history.cursor + data.length > sizeBytes ? 0 : history.cursor;
  history.cursor = offset + data.length;
  history.apply((state) => data.copy(state, offset));
  if (!(await settle(world, volume.write(offset, data, 0, data.length)))) return false;
  history.acknowledged = history.length;
  return random.below(4) === 0 || flush(world, volume, history);
}

async function doSomething(
  world: EngineFixture,
  volume: Volume,
  history: History,
  random: Random,
  habit: Habit,
): Promise<boolean> {
  if (habit === 'streaming' && random.below(3) > 0) return stream(world, volume, history, random);
  const repeated = habit === 'repeated';
  const sectors = repeated ? 8 : 1 + random.below(random.below(4) === 0 ? 48 : 10);
  const offset = repeated ? random.below(24) * 4096 : random.below(sizeBytes / 512 - sectors) * 512;
  const kind = random.below(repeated ? 60 : 16);
  if (kind === 0 || kind === 5) return flush(world, volume, history);
  // The longer pause lets the cleaner find the volume quiet.
  if (kind === 1) return settle(world, world.clock.advance(random.below(2) === 0 ? 700 : 5000));
  if (kind <= 3) {
    history.apply((state) => state.fill(0, offset, offset + sectors * 512));
    return settle(world, volume.zero(offset, sectors * 512));
  }
  if (kind === 4) {
    const seen = Buffer.alloc(sectors * 512);
    const done = await settle(world, volume.read(offset, seen.length, seen, 0));
    if (done) expect(seen.equals(history.latest.subarray(offset, offset + seen.length))).toBe(true);
    return done;
  }
  // Compressible data, for when the cleaner moves it.
  const data = Buffer.alloc(sectors * 512, random.bytes(24));
  // A write that is received into the segment, and perhaps never completes.
  const reservation = kind % 3 === 0 ? volume.reserve(offset, data.length, () => {}) : undefined;
  let at = 0;
  for (const view of reservation?.views ?? []) at += data.copy(view, 0, at);
  if (reservation !== undefined && kind % 4 === 3) return true;
  history.apply((state) => data.copy(state, offset));
  if (reservation?.commit() === true) return world.after === undefined;
  reservation?.cancel();
  return settle(world, volume.write(offset, data, 0, data.length));
}

async function open(world: EngineFixture): Promise<{ engine: Engine; volume: Volume } | undefined> {
  const opening: { engine?: Engine; volume?: Volume } = {};
  const work = (async () => {
    opening.engine = await world.engine();
    opening.volume = await opening.engine.open(volumeId);
  })();
  if (!(await settle(world, work))) return undefined;
  const { engine, volume } = opening;
  return engine === undefined || volume === undefined ? undefined : { engine, volume };
}

/** Runs the history until it ends or the power fails. */
async function live(
  world: EngineFixture,
  history: History,
  random: Random,
  habit: Habit,
): Promise<void> {
  const steps = 130;
  let opened = await open(world);
  for (let at = 0; at < steps && opened !== undefined; at++) {
    if (habit === 'crowded') opened.engine.context.storeSpace.noteShort();
    if (!(await step(world, opened.volume, history, random, habit))) return;
    if (at % 60 === 59) {
      const { engine, volume } = opened;
      if (
        !(await settle(
          world,
          volume.close().then(() => engine.close()),
        ))
      )
        return;
      history.flushed = history.length;
      opened = await open(world);
    }
  }
}

async function contentOf(volume: Volume): Promise<Buffer> {
  const content = Buffer.alloc(sizeBytes);
  await volume.read(0, sizeBytes, content, 0);
  return content;
}

/** Crashes at `crashAt`, then during and just after recovery, and finally runs to the end. */
async function lives(
  seed: number,
  crashAt: number,
  habit: Habit,
  end: End,
): Promise<EngineFixture> {
  const settings = settingsOf[habit];
  const random = seededRandom(seed);
  const chance = seededRandom(seed * 1000 + crashAt);
  const history = new History();
  let world = new EngineFixture({ settings });
  // Recovery leaves the stored segments of a single replica where they are.
  if (seed === 2) world.store.keepOneReplica();
  await world.addVolume(sizeBytes);
  world.events = 0;
  world.delays = seededRandom(seed);
  world.crashOn(crashAt, chance);
  world.kills = end === 'kill';
  await live(world, history, random, habit);
  const first = world;
  for (let life = 0; world.after !== undefined; life++) {
    if (!world.kills) history.acknowledged = history.flushed;
    world = new EngineFixture({ ...world.after, settings });
    world.delays = chance;
    world.kills = end === 'kill' && chance.below(3) > 0;
    if (life < 4) world.crashOn(1 + chance.below(life % 2 === 0 ? 250 : 40), chance);
    const opened = await open(world);
    if (opened === undefined) continue;
    const content: { now?: Buffer } = {};
    const reading = contentOf(opened.volume).then((now) => {
      content.now = now;
    });
    if (!(await settle(world, reading)) || content.now === undefined) continue;
    const prefix = history.find(content.now);
    const which = `${habit} ${end} seed ${seed} at ${crashAt} life ${life}`;
    expect(prefix, which).toBeGreaterThanOrEqual(history.acknowledged);
    history.cut(prefix, content.now);
    // A recovered prefix counts as flushed: no later recovery may return less.
    history.flushed = prefix;
    history.acknowledged = prefix;
    await live2(world, opened.volume, history, chance, habit);
  }
  return first;
}

async function live2(
  world: EngineFixture,
  volume: Volume,
  history: History,
  random: Random,
  habit: Habit,
): Promise<void> {
  for (let at = 0; at < 25; at++) if (!(await step(world, volume, history, random, habit))) return;
  const goal = history.length;
  if (await settle(world, volume.close())) history.flushed = goal;
}

describe.each<End>(['power', 'kill'])('after a crash (%s)', (end) => {
  it.each<Habit>(['scattered', 'crowded', 'repeated', 'streaming'])(
    'a volume holds a prefix of its writes with all guaranteed ones, at any crash point: %s',
    async (habit) => {
      for (let seed = 1; seed <= 3; seed++) {
        const { events, compressed } = await lives(seed, Number.POSITIVE_INFINITY, habit, end);
        if (habit === 'crowded') expect(compressed).toBeGreaterThan(0);
        expect(events).toBeGreaterThan(habit === 'repeated' ? 50 : 200);
        // The seeds hit each kind of operation hundreds of times, so a stride is enough.
        const stride =
          habit === 'repeated' ? casesOf({ usual: 47, all: 2 }) : casesOf({ usual: 97, all: 4 });
        for (let at = 1 + (seed % stride); at <= events; at += stride)
          await lives(seed, at, habit, end);
      }
    },
  );
});
