/**
 * One process stalls or fails at each of its row calls while another changes the same name. The
 * result must equal some serial order of the two, where a failed change may have no effect.
 */
// @slow

import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { Tables } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import { createObjectService } from '../create-service.ts';
import { readAll } from '../object-service.contract.ts';
import type { ObjectService } from '../object-store.ts';
import { decodeObjectRow, encodeObjectRow } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { updateNamed } from '../testing/update-named.ts';
import { withVersioning } from './versioning.ts';

/** A number deletes the version that this step of the history made. */
type Change = 'put' | 'delete' | 'enabled' | 'suspended' | number;
const name = 'k';
const broken = new Failure('unreachable', 'no-quorum', 'Too few devices answered');

class World {
  private readonly clock = new VirtualClock();
  private readonly cluster = createMemoryCluster(seededRandom(3), this.clock);
  private readonly service = this.open(this.cluster.tables, 4);
  private readonly ids: string[] = [];

  private open(tables: Tables, seed: number): ObjectService {
    return createObjectService({
      tables,
      blobs: this.cluster.blobs,
      clock: this.clock,
      random: seededRandom(seed),
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: defaultsOf(objectSettings),
    });
  }

  static async after(history: readonly Change[]): Promise<World> {
    const world = new World();
    await world.service.containers.create({ account: 'AUTH_v', name: 'box' });
    for (const [at, change] of history.entries())
      world.ids.push((await world.change(change, `h${at}`)) ?? 'null');
    return world;
  }

  container(): Promise<Container> {
    return this.service.containers.open('AUTH_v', 'box');
  }

  async change(change: Change, text: string, { objects } = this.service) {
    await this.clock.advance(1);
    const ref = { container: await this.container(), name };
    if (change === 'put')
      return (await objects.put({ ...ref, body: Buffer.from(text) })).info.versionId;
    if (change === 'delete') return (await objects.delete(ref)).versionId;
    if (typeof change === 'number')
      await objects.delete(ref, { versionId: this.ids[change] ?? '' });
    else await this.keepVersions(change);
    return undefined;
  }

  private async keepVersions(mode: 'enabled' | 'suspended'): Promise<void> {
    const changed = updateNamed(this.service, 'AUTH_v', 'box', ({ system }) => ({
      system: withVersioning(system, mode),
    }));
    // The change waits until every process has seen it.
    await Promise.all([changed, this.clock.advance(10_000)]);
  }

  /**
   * Runs `between` before one call of another process, which may crash some calls later. False if
   * it makes fewer calls.
   */
  async interrupt(
    change: Change,
    call: number,
    between: () => Promise<void>,
    diesAfter?: number,
  ): Promise<boolean> {
    const { tables } = this.cluster;
    let left = call;
    const step = async <T>(table: string, run: () => Promise<T>) => {
      if (table.startsWith('object') && left-- === 0) await between();
      if (diesAfter !== undefined && left < -diesAfter) throw broken;
      return await run();
    };
    const other = this.open(
      {
        ...tables,
        get: (ref, want) => step(ref.table, () => tables.get(ref, want)),
        lookUp: (ref, want) => step(ref.table, () => tables.lookUp(ref, want)),
        put: (ref, value) => step(ref.table, () => tables.put(ref, value)),
        putAt: (ref, value, at) => step(ref.table, () => tables.putAt(ref, value, at)),
        delete: (ref) => step(ref.table, () => tables.delete(ref)),
        update: (ref, decide, want) => step(ref.table, () => tables.update(ref, decide, want)),
        list: (request) => step(request.table, () => tables.list(request)),
      },
      5,
    );
    await this.change(change, 'first', other).catch((error: unknown) => {
      if (error !== broken) throw error;
    });
    return left < -(diesAfter ?? 0);
  }

  /** Acts as a request that began with the stale `container`. */
  async touch(container: Container): Promise<void> {
    await this.clock.advance(1);
    await this.service.objects.update({ container, name }, (present) => present);
  }

  /** A write from before versioning takes effect, unless a head has superseded it. */
  async writeLate(container: Container): Promise<void> {
    await this.cluster.tables.update(objectRef(container, name), (stored) => {
      const row = stored && decodeObjectRow(stored);
      if (row === undefined || row.version !== undefined) return 'keep';
      const info = { ...row.info, modifiedUs: row.info.modifiedUs + 1 };
      return { meta: encodeObjectRow({ ...row, info }), bytes: 2, body: Buffer.from('h0') };
    });
  }

  async comeAndGo(): Promise<void> {
    this.ids.push((await this.change('put', 'brief')) ?? 'null');
    await this.change(this.ids.length - 1, '');
  }

  async wait(minutes: number): Promise<void> {
    await this.clock.advance(minutes * 60_000);
  }

  /** The result of a read and a listing, and the listing after one more version is added. */
  async seen(): Promise<readonly [now: string, then: string]> {
    const now = `${await this.read()}: ${await this.listed()}`;
    await this.change('put', 'last');
    return [now, await this.listed()];
  }

  private async read(choice: { readonly versionId?: string } = {}): Promise<string> {
    try {
      const ref = { container: await this.container(), name };
      return String(await readAll(await this.service.objects.get(ref, choice)));
    } catch (error) {
      if (!isFailure(error, 'missing')) throw error;
      return 'missing';
    }
  }

  async listed(): Promise<string> {
    const page = await this.service.containers.listVersions(await this.container(), { limit: 99 });
    const lines: string[] = [];
    for (const entry of page.entries) {
      if (entry.prefix !== undefined) continue;
      const { versionId, isDeleteMarker } = entry;
      const marker = `marker${versionId === 'null' ? ' null' : this.ids.indexOf(versionId)}`;
      lines.push(isDeleteMarker ? marker : await this.read({ versionId }));
    }
    return lines.join();
  }
}

async function inOrder(history: readonly Change[], ...changes: (readonly [Change, string])[]) {
  const world = await World.after(history);
  for (const [change, text] of changes) await world.change(change, text);
  return await world.seen();
}

async function wrongOutcomes(history: readonly Change[], first: Change, second: Change) {
  const both = [
    await inOrder(history, [first, 'first'], [second, 'second']),
    await inOrder(history, [second, 'second'], [first, 'first']),
  ];
  const alone = await inOrder(history, [second, 'second']);
  const wrong: string[] = [];
  for (const fails of [false, true])
    for (let call = 0; ; call++) {
      const world = await World.after(history);
      const isMet = await world.interrupt(first, call, async () => {
        await world.change(second, 'second');
        if (fails) throw broken;
      });
      if (!isMet) break;
      const [now, then] = await world.seen();
      const isRight = (fails ? [...both, alone] : both).some(
        (one) => now === one[0] && then === one[1],
      );
      const how = `${first} ${fails ? 'fails' : 'waits'} at ${call}, ${second} between`;
      if (!isRight) wrong.push(`${how}: ${now}; then ${then}`);
    }
  return wrong;
}

const histories: readonly (readonly Change[])[] = [
  ['enabled'],
  ['enabled', 'put'],
  ['enabled', 'put', 'put', 'put'],
  ['enabled', 'put', 'delete'],
  ['enabled', 'put', 'delete', 'delete'],
  ['enabled', 'put', 'delete', 'put'],
  ['put', 'enabled', 'put'],
  ['put', 'enabled', 'delete'],
  ['enabled', 'put', 'suspended'],
  ['enabled', 'put', 'suspended', 'put'],
  ['enabled', 'put', 'suspended', 'delete'],
  ['put', 'enabled', 'put', 'suspended'],
];

test.each(histories.map((history) => ({ history })))(
  'two concurrent changes are serializable after $history',
  async ({ history }) => {
    const made = history.flatMap((change, at) =>
      ['put', 'delete'].includes(`${change}`) ? at : [],
    );
    const changes: readonly Change[] = ['put', 'delete', ...made];
    // Setting the mode that it has changes nothing.
    const nothing = history.findLast((change) => change === 'enabled' || change === 'suspended');
    const wrong: string[] = [];
    for (const first of changes)
      for (const second of [...changes, nothing ?? 'enabled'])
        wrong.push(...(await wrongOutcomes(history, first, second)));
    expect(wrong).toEqual([]);
  },
);

test("a failed deletion's marker is permanently present or absent after a second deletion fails", async () => {
  const fail = () => Promise.reject(broken);
  const wrong: string[] = [];
  for (let one = 0, two = 0; ;) {
    const world = await World.after(['enabled', 'put', 'put']);
    if (!(await world.interrupt(2, one, fail))) break;
    const isMet = await world.interrupt('delete', two, fail);
    await world.wait(20);
    const [now, then] = await world.seen();
    if (then.includes('marker') !== now.includes('marker'))
      wrong.push(`at ${one} and ${two}: ${now}; then ${then}`);
    [one, two] = isMet ? [one, two + 1] : [one + 1, 0];
  }
  expect(wrong).toEqual([]);
});

test.each<{ history: readonly Change[]; next: Change }>([
  { history: ['enabled', 'put', 'put'], next: 'put' },
  { history: ['enabled', 'put', 'put'], next: 2 },
  { history: ['enabled', 'put', 'suspended', 'put'], next: 'put' },
])('a failed deletion stays without effect when $next fails too, after $history', async (given) => {
  const fail = () => Promise.reject(broken);
  const wrong: string[] = [];
  for (let one = 0, two = 0; ;) {
    const world = await World.after(given.history);
    if (!(await world.interrupt('delete', one, fail))) break;
    const isUndone = !(await world.listed()).includes('marker');
    const isMet = await world.interrupt(given.next, two, fail);
    const seen = (await world.seen()).join('; then ');
    if (isUndone && seen.includes('marker')) wrong.push(`at ${one} and ${two}: ${seen}`);
    [one, two] = isMet ? [one, two + 1] : [one + 1, 0];
  }
  expect(wrong).toEqual([]);
});

test('a delete marker survives a version that is added and deleted while it is written', async () => {
  for (let call = 0; ; call++) {
    const world = await World.after(['enabled', 'put', 'delete']);
    if (!(await world.interrupt('delete', call, () => world.comeAndGo()))) break;
    expect(await world.listed(), `at ${call}`).toBe('marker-1,marker2,h1');
  }
});

test.each(['touch', 'writeLate'] as const)(
  'a deleted `null` version stays deleted after %s raced with the first versioned PUT',
  async (cross) => {
    for (let call = 0; ; call++) {
      const world = await World.after(['put']);
      const before = await world.container();
      await world.change('enabled', '');
      if (!(await world.interrupt('put', call, () => world[cross](before)))) break;
      expect(await world.listed()).toBe('first,h0');
      await world.change(0, '');
      expect(await world.seen()).toEqual(['first: first', 'last,first']);
    }
  },
);

test('a version whose deletion was repeated is not copied back by a slow writer', async () => {
  const wrong: string[] = [];
  for (let one = 0, two = 0; ;) {
    const world = await World.after(['enabled', 'put', 'put']);
    if (!(await world.interrupt(2, one, () => Promise.reject(broken)))) break;
    await world.wait(9);
    const isMet = await world.interrupt('put', two, async () => {
      await world.change(2, '');
      await world.wait(20);
    });
    const listed = await world.listed();
    if (isMet && listed !== 'first,h1') wrong.push(`at ${one} and ${two}: ${listed}`);
    [one, two] = isMet ? [one, two + 1] : [one + 1, 0];
  }
  expect(wrong).toEqual([]);
});

test.each<{ history: readonly Change[] }>([
  { history: ['enabled', 'put', 'put'] },
  { history: ['enabled', 'put', 'delete'] },
  { history: ['enabled', 'put', 'delete', 'delete'] },
  { history: ['enabled', 'put', 'delete', 'put'] },
])(
  'the newest version is current when a racing deletion crashes, after $history',
  async (given) => {
    const versions = [...given.history.keys()].slice(1);
    const wrong: string[] = [];
    for (const first of ['delete', ...versions] as const)
      for (const second of versions)
        for (let call = 0, later = 1; ;) {
          const world = await World.after(given.history);
          const between = async () => void (await world.change(second, ''));
          const isMet = await world.interrupt(first, call, between, later);
          if (!isMet && later === 1) break;
          const [now] = await world.seen();
          if (now.startsWith('missing: h')) wrong.push(`${first} at ${call}+${later}, ${second}`);
          [call, later] = isMet ? [call, later + 1] : [call + 1, 1];
        }
    expect(wrong).toEqual([]);
  },
);
