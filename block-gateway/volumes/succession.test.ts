/**
 * Successive gateways take volumes by force, run random operations, and freeze at a random cluster
 * call. Earlier ones resume meanwhile, and some calls fail. After each, a new gateway verifies
 * every volume and snapshot.
 */
// @slow
import { expect, it } from 'vitest';
import { isFailure, type Random, randomUuid, seededRandom } from '#common';
import { seedsOf } from '../../common/testing/cases.ts';
import { draftLifeMs } from '../engine/points/pinning.ts';
import { smallSettings } from '../testing/engine-fixture.ts';
import { type FreezingGateway, Gateways } from '../testing/gateways.ts';
import { MemoryBackups } from '../testing/memory-backups.ts';
import { reclaim } from '../testing/reclaim.ts';
import type { BackupRecord } from './backups/backup-types.ts';
import type { VolumesOfGateway } from './volumes.ts';

const blockBytes = 4096;
const blocks = 3;
const sizeBytes = blocks * blockBytes;
const lives = 12;
/** Opening a volume after a forced takeover takes about a hundred steps. */
const stepsMax = [150, 600];
const volumesMax = 3;
const snapshotsMax = 3;

/** A volume's id, or `VOLUME@SNAPSHOT`. */
type Name = string;
/** A letter for each block; `.` for zeros. */
type Content = string;

interface Request {
  readonly what: string;
  readonly run: (gateway: FreezingGateway) => Promise<unknown>;
  /** The request's effect. Undefined stands for a deletion. */
  readonly changes: ReadonlyMap<Name, Content | undefined>;
  /** Without a reply it could legally take effect at any time, so it is never resumed. */
  readonly mustNotWake?: boolean;
}

interface Backup {
  readonly record: BackupRecord;
  readonly content: Content;
}

function refusal(error: unknown): 'refused' {
  const isRefusal = isFailure(error) && error.kind !== 'bug' && error.kind !== 'corrupt';
  if (!isRefusal || error.code === 'blob-missing') throw error;
  return 'refused';
}

async function takeAll(volumes: VolumesOfGateway, ids: Iterable<string>): Promise<void> {
  for (const id of ids) await volumes.detach(id, 'none', { force: true }).catch(refusal);
}

async function contentOf(volumes: VolumesOfGateway, name: Name): Promise<Content | undefined> {
  const [id = '', snapshot] = name.split('@');
  if (snapshot !== undefined && (await volumes.findSnapshot(id, snapshot)) === undefined)
    return undefined;
  const at = snapshot === undefined ? undefined : { snapshot };
  const point = await volumes.openReadOnly(id, at).catch(refusal);
  if (point === 'refused') return undefined;
  const bytes = Buffer.alloc(sizeBytes);
  await point.volume.read(0, sizeBytes, bytes, 0);
  const letters = Array.from({ length: blocks }, (_, block) => bytes[block * blockBytes] || 0x2e);
  return String.fromCharCode(...letters);
}

class Succession {
  readonly story: string[] = [];
  private readonly random: Random;
  private readonly gateways: Gateways;
  private readonly known = new Map<Name, Content>();
  /** For each name, the contents that unanswered requests may produce. `any`: a late snapshot. */
  private readonly maybe = new Map<Name, Set<Content | 'any' | undefined>>();
  private readonly instants: { id: string; atMs: number; content: Content }[] = [];
  private readonly sleepers: (() => Promise<void>)[] = [];
  private readonly backups: Backup[] = [];
  private readonly backupStore = new MemoryBackups();
  private turn = 0;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    const checkpointSegments = 1 + this.random.below(4);
    this.gateways = new Gateways({ ...smallSettings, checkpointSegments, instantMs: 1 });
  }

  async live(): Promise<void> {
    const { gateways, random } = this;
    const gateway = await gateways.start();
    this.story.push('a new gateway');
    await gateways.ended(takeAll(gateway.volumes, this.volumeIds(this.maybe)));
    await reclaim(gateways.store);
    gateway.freezeIn(1 + random.below(this.one(stepsMax) ?? 1));
    while (!gateway.hasFrozen()) {
      if (random.below(4) === 0) await this.sleepers.splice(random.below(3), 1)[0]?.();
      if (random.below(4) === 0) gateway.failIn(1 + random.below(40));
      await this.ask(gateway, this.request());
    }
    await this.check();
  }

  private async ask(gateway: FreezingGateway, request: Request): Promise<void> {
    const { gateways } = this;
    const running = request.run(gateway).then(() => 'done', refusal);
    const outcome = await gateways.ended(Promise.race([running, gateway.frozen]));
    this.story.push(`${request.what}: ${outcome}`);
    for (const [name, content] of request.changes) {
      const maybe = this.maybe.get(name) ?? new Set();
      this.maybe.set(name, maybe);
      // An unanswered deletion of the volume may still delete a new snapshot.
      if (this.maybe.get(name.split('@')[0] ?? '')?.has(undefined) === true) maybe.add(undefined);
      if (outcome !== 'done')
        maybe.add(this.known.has(name) || content === undefined ? content : 'any');
      else if (content === undefined) this.known.delete(name);
      else this.known.set(name, content);
    }
    if (outcome === 'refused') await this.check();
    if (outcome === 'done') await this.noteInstants();
    if (outcome !== 'frozen' || request.mustNotWake === true) return;
    this.sleepers.push(async () => {
      gateway.wake();
      this.story.push(`  wakes: ${request.what}: ${await gateways.ended(running)}`);
      // It may not have noticed yet that its volumes were taken over.
      const awake = { ...gateway, frozen: new Promise<never>(() => {}), hasFrozen: () => false };
      for (let more = this.random.below(4); more > 0; more--) await this.ask(awake, this.request());
      await gateways.ended(gateway.volumes.close().catch(refusal));
    });
  }

  private async noteInstants(): Promise<void> {
    const { clock } = this.gateways;
    await clock.advance(10);
    for (const id of this.volumeIds(this.known))
      this.instants.push({ id, atMs: clock.nowUs() / 1000, content: this.known.get(id) ?? '' });
    await clock.advance(10);
  }

  /** Unanswered writes and reverts are decided by now, but other requests may still complete. */
  private async check(): Promise<void> {
    const copy = await this.gateways.copy();
    const { volumes } = await copy.start();
    await copy.ended(takeAll(volumes, this.volumeIds(this.maybe)));
    for (const [name, maybe] of this.maybe) {
      const found = await copy.ended(contentOf(volumes, name));
      if (!maybe.has('any')) expect([this.known.get(name), ...maybe], name).toContain(found);
      if (found === undefined) this.known.delete(name);
      else this.known.set(name, found);
      const mayGo = maybe.has(undefined);
      if (found !== undefined) maybe.clear();
      if (mayGo) maybe.add(undefined);
    }
  }

  private volumeIds(names: ReadonlyMap<Name, unknown>): string[] {
    return [...names.keys()].filter((name) => !name.includes('@'));
  }

  private one<T>(from: readonly T[]): T | undefined {
    return from[this.random.below(Math.max(1, from.length))];
  }

  private request(): Request {
    const ids = this.volumeIds(this.known);
    const id = this.one(ids);
    if (id === undefined) return this.create('.'.repeat(blocks));
    const snapshots = [...this.known.keys()].filter((name) => name.startsWith(`${id}@`));
    const name = this.one(snapshots);
    const instant = this.one(this.instants.filter((one) => one.id === id).slice(-8));
    const now = this.known.get(id) ?? '';
    const snapshot = name?.split('@')[1] ?? '';
    const then = this.known.get(name ?? '');
    const left = this.one(this.volumeIds(this.maybe).filter((one) => !this.known.has(one)));
    const backup = this.backups.at(-1);
    const hasRoom = ids.length < volumesMax;
    const requests = [
      ...Array.from({ length: 4 }, () => () => this.write(id, now)),
      snapshots.length < snapshotsMax && (() => this.snapshot(id, now)),
      snapshots.length < snapshotsMax && (() => this.snapshot(id, now)),
      instant && (() => this.snapshot(id, instant.content, { atMs: instant.atMs })),
      instant && (() => this.revert(id, instant.content, { atMs: instant.atMs })),
      then && (() => this.revert(id, then, { snapshot })),
      then && (() => this.revert(id, then, { snapshot })),
      then && (() => this.forget(id, snapshot)),
      then && (() => this.forget(id, snapshot)),
      then && hasRoom && (() => this.create(then, { volume: id, snapshot })),
      hasRoom && (() => this.create(now, { volume: id })),
      !hasRoom && (() => this.delete(id)),
      // Usually the remains of an interrupted creation or deletion.
      left && (() => this.delete(left)),
      () => this.other(id),
      () => this.other(id),
      then && (() => this.backup(id, snapshot, then)),
      then && (() => this.backup(id, snapshot, then)),
      backup && hasRoom && (() => this.restore(backup)),
    ];
    const make = this.one(requests.filter((one) => typeof one === 'function'));
    return make?.() ?? this.write(id, now);
  }

  private create(content: Content, from?: { volume: string; snapshot?: string }): Request {
    const id = randomUuid(this.random);
    const retentionS = this.random.below(2) * 3600;
    const request = { id, name: id, project: 'p', retentionS } as const;
    return {
      what: `create ${JSON.stringify({ id, retentionS, from })}`,
      run: ({ volumes }) => volumes.create({ ...request, ...(from ? { from } : { sizeBytes }) }),
      changes: new Map([[id, content]]),
    };
  }

  /** Incremental if an earlier backup's snapshot still exists. */
  private backup(volume: string, snapshot: string, content: Content): Request {
    const id = `b${this.turn++}`;
    const earlier = this.backups.filter(
      ({ record }) => record.volume === volume && this.known.has(`${volume}@${record.snapshot}`),
    );
    const parent = this.one(earlier)?.record;
    const request = { id, volume, snapshot, prefix: id, store: this.backupStore };
    return {
      what: `backup ${id} ${volume}@${snapshot} ${content} after ${parent?.id}`,
      run: async ({ volumes }) => {
        const record = await volumes.backup({ ...request, ...(parent && { parent }) });
        this.backups.push({ record, content });
      },
      changes: new Map(),
    };
  }

  private restore({ record, content }: Backup): Request {
    const id = randomUuid(this.random);
    const request = { id, name: id, project: 'p', record, store: this.backupStore };
    return {
      what: `restore ${record.id} as ${id}`,
      run: ({ volumes }) => volumes.restore(request),
      changes: new Map([[id, content]]),
    };
  }

  /** A request that changes no content. */
  private other(id: string): Request {
    const retentionS = this.random.below(3) * 30;
    const runs: Record<string, Request['run']> = {
      [`keep ${retentionS} s of`]: ({ volumes }) => volumes.change(id, { retentionS }),
      extend: ({ volumes }) => volumes.extend(id, sizeBytes + this.turn++ * blockBytes),
      'wait beside': () => this.gateways.clock.sleep(draftLifeMs),
    };
    const [what, run] = this.one(Object.entries(runs)) ?? [];
    return { what: `${what} ${id}`, run: async (gateway) => run?.(gateway), changes: new Map() };
  }

  private write(id: string, now: Content): Request {
    const block = this.random.below(blocks);
    const letter =
      this.random.below(5) === 0 ? '.' : String.fromCharCode(0x61 + (this.turn++ % 26));
    const content = now.slice(0, block) + letter + now.slice(block + 1);
    const run = async ({ volumes, hasFrozen }: FreezingGateway) => {
      const { volume, release } = await volumes.open(id);
      try {
        if (hasFrozen()) return;
        if (letter === '.') await volume.zero(block * blockBytes, blockBytes);
        else
          await volume.write(block * blockBytes, Buffer.alloc(blockBytes, letter), 0, blockBytes);
        await volume.flush();
      } finally {
        release();
      }
    };
    return { what: `write ${id} ${content}`, run, changes: new Map([[id, content]]) };
  }

  private snapshot(id: string, content: Content, when?: { atMs: number }): Request {
    const snapshot = `s${this.turn++}`;
    return {
      what: `snapshot ${id}@${snapshot} ${content} ${when?.atMs ?? 'now'}`,
      run: ({ volumes }) => volumes.snapshot(id, { id: snapshot, ...when }),
      changes: new Map([[`${id}@${snapshot}`, content]]),
    };
  }

  private revert(
    id: string,
    content: Content,
    to: { snapshot: string } | { atMs: number },
  ): Request {
    return {
      what: `revert ${id} ${content} ${JSON.stringify(to)}`,
      run: ({ volumes }) => volumes.revert(id, to),
      changes: new Map([[id, content]]),
      mustNotWake: true,
    };
  }

  private forget(id: string, snapshot: string): Request {
    return {
      what: `delete ${id}@${snapshot}`,
      run: ({ volumes }) => volumes.deleteSnapshot(id, snapshot),
      changes: new Map([[`${id}@${snapshot}`, undefined]]),
    };
  }

  private delete(id: string): Request {
    const names = [...this.maybe.keys()].filter((name) => name.startsWith(id));
    return {
      what: `delete ${id}`,
      run: ({ volumes }) => volumes.delete(id, { force: true, cascade: true }),
      changes: new Map(names.map((name) => [name, undefined])),
    };
  }
}

it.each(seedsOf({ usual: 5, all: 100 }))(
  'volumes and snapshots match the acknowledged requests (seed %i)',
  async (seed) => {
    const succession = new Succession(seed);
    try {
      for (let life = 0; life < lives; life++) await succession.live();
    } catch (error) {
      throw new Error(`${succession.story.join('\n')}\n`, { cause: error });
    }
  },
);
