/** What each rule deletes and moves, and that it asks for nothing else. Pages are tiny. */
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  Gate,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import {
  createObjectService,
  type DeletionCandidate,
  type ObjectService,
  objectSettings,
  tagsField,
} from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { type LifecycleRule, transitionMinimum } from '../config/lifecycle.ts';
import { silentNotifier } from '../notify/notifier.ts';
import { s3Settings } from '../settings.ts';
import { ruleOf } from '../testing/lifecycle-rule.ts';
import type { LifecycleContext } from './context.ts';
import { expireObjects } from './expire-objects.ts';
import { expireVersions } from './expire-versions.ts';

const dayMs = 1000;
const tagged = { tags: [['t', '1']] } as const;
const expiration = (days: number) => ({ expiration: { days } });
const toCold = (days: number, newer?: number) => ({ days, newer, storageClass: 'GLACIER' });
const toWarm = (days: number) => ({ days, newer: undefined, storageClass: 'STANDARD_IA' });

/**
 * Each word of `writes` takes a day: `a` puts that name, `a*` with a tag, and `a-` deletes it. The
 * last write is then one day old.
 */
async function bucketOf(
  writes: string,
  system: Record<string, string> = { versioning: 'enabled' },
) {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings: defaultsOf(objectSettings),
  };
  const service = createObjectService({
    ...createMemoryCluster(random, clock),
    ...parts,
    soleCoordinator: true,
  });
  onTestFinished(service.close);
  const { objects, containers } = service;
  const { container } = await containers.create({ account: 'a', name: 'c', system });
  const write = async (words: string) => {
    for (const [name = '', mark] of words.split(' ')) {
      await clock.advance(dayMs);
      const tags = mark === '*' ? { [tagsField]: 't=1' } : {};
      if (mark === '-') await objects.delete({ container, name });
      else await objects.put({ container, name, body: Buffer.from('x'), system: tags });
    }
  };
  await write(writes);
  await clock.advance(dayMs + 1);
  const calls: string[] = [];
  const hooks = { before: async (_call: string): Promise<unknown> => undefined };
  const noted =
    <A extends [{ name: string }, ...unknown[]], R>(
      letter: string,
      call: (...args: A) => Promise<R>,
    ) =>
    async (...args: A) => {
      calls.push(letter + args[0].name);
      await hooks.before(letter);
      return await call(...args);
    };
  const observed: ObjectService = {
    ...service,
    objects: {
      ...objects,
      head: noted('H', objects.head),
      delete: noted('D', objects.delete),
      move: noted('M', objects.move),
    },
    containers: {
      ...containers,
      list: noted('L', (of, page) => containers.list(of, { ...page, limit: 2 })),
      listVersions: noted('L', (of, page) => containers.listVersions(of, { ...page, limit: 2 })),
    },
  };
  const context: LifecycleContext = {
    ...parts,
    objects: observed,
    notifier: silentNotifier,
    settings: { ...defaultsOf(s3Settings), lifecycleDayS: dayMs / 1000 },
    skipped: (_, error) => expect.unreachable(String(error)),
    transitions: new Gate({ name: 'transitions', inFlightMax: 1, waitingMax: 9 }),
    startingUntilMs: 0,
  };
  /** Returns the versions, newest first and with the initial of their class, and the requests. */
  const run = async (phase: typeof expireObjects, rules: readonly LifecycleRule[]) => {
    for (let marker: readonly string[] | undefined = []; marker !== undefined;)
      marker = await phase(context, { container, rules, marker });
    const { entries } = await containers.listVersions(container, { limit: 99 });
    const left = entries.flatMap((one) =>
      one.prefix !== undefined
        ? []
        : one.name + (one.isDeleteMarker ? '-' : (one.storageClass?.[0] ?? '')),
    );
    const requests = calls.splice(0);
    const pages = requests.filter((call) => call === 'Lc').length;
    return [left.join(' '), [pages, ...requests.filter((call) => call !== 'Lc').sort()].join(' ')];
  };
  return { service, container, clock, hooks, write, run };
}

type Case = [writes: string, rules: LifecycleRule[], left: string, pagesAndRequests: string];

describe('current objects', () => {
  test.each<Case>([
    ['a b', [ruleOf({ noncurrentDays: 1 })], 'a b', '0'],
    ['a b c', [ruleOf(expiration(2))], 'c', '2 Da Db Ha Hb'],
    [
      'a b c',
      [ruleOf(expiration(1), { prefix: 'a' }), ruleOf(expiration(1), { prefix: 'c' })],
      'b',
      '2 Da Dc Ha Hc',
    ],
    ['a b c', [ruleOf(expiration(1), { prefix: 'c' })], 'a b', '1 Dc Hc'],
    ['a* b', [ruleOf(expiration(1), tagged)], 'b', '1 Da Ha Hb'],
    ['a b c', [ruleOf({ transitions: [toWarm(2), toCold(3)] })], 'aG bS c', '2 Ha Hb Ma Mb'],
    ['a', [ruleOf({ transitions: [{ days: 1, storageClass: 'STANDARD' }] })], 'a', '1'],
  ])('%s, case %#', async (writes, rules, ...expected) => {
    expect(await (await bucketOf(writes, {})).run(expireObjects, rules)).toEqual(expected);
  });

  test('that are gone at their turn are skipped, but other failures end the page', async () => {
    const { run, hooks, write } = await bucketOf('a', {});
    const rules = [ruleOf(expiration(1))];
    hooks.before = async (call) =>
      call === 'H' && Promise.reject(new Failure('busy', 'busy', 'Busy'));
    await expect(run(expireObjects, rules)).rejects.toThrow(withCode('busy'));
    hooks.before = async (call) => call === 'H' && write('a-');
    expect(await run(expireObjects, rules)).toEqual(['', '2 Ha Ha']);
  });

  test('that were deleted meanwhile get no second marker', async () => {
    const { run, hooks, write, clock } = await bucketOf('a');
    hooks.before = async (call) => call === 'D' && write('a-').then(() => clock.advance(9 * dayMs));
    expect(await run(expireObjects, [ruleOf(expiration(1))])).toEqual(['a- a', '1 Da Ha']);
  });
});

describe('versions', () => {
  const markers = { expiredMarkers: true };

  test.each<Case>([
    ['a a', [ruleOf({ abortDays: 1 })], 'a a', '0'],
    // A version is noncurrent since the next write of its name.
    ['a a a b b', [ruleOf({ noncurrentDays: 4 })], 'a a b b', '3 Da'],
    ['a a a a', [ruleOf({ noncurrentDays: 1, newerNoncurrent: 2 })], 'a a a', '2 Da'],
    ['a a a a', [ruleOf({ noncurrentDays: 0, newerNoncurrent: 1 })], 'a a', '2 Da Da'],
    ['a b b', [ruleOf({ noncurrentDays: 1, newerNoncurrent: 1 })], 'a b b', '2'],
    ['a* a a', [ruleOf({ noncurrentDays: 1 }, tagged)], 'a a', '2 Da Da'],
    ['a a b b', [ruleOf({ noncurrentDays: 1 }, { prefix: 'b' }), ruleOf(markers)], 'a a b', '2 Db'],
    ['a- b- c', [ruleOf(markers)], 'c', '2 Da Db'],
    ['a b b- c c-', [ruleOf(markers)], 'a b- b c- c', '3 Db Dc'],
    ['a a-', [ruleOf(markers)], 'a- a', '1'],
    ['a-', [ruleOf(markers, tagged)], 'a-', '1'],
    ['a- b-', [ruleOf(expiration(2))], 'b-', '1 Da'],
    [
      'a a a a',
      [ruleOf({ noncurrentTransitions: [toWarm(2), toCold(3)] })],
      'a a aS aG',
      '2 Ma Ma',
    ],
    ['a a a', [ruleOf({ noncurrentTransitions: [toCold(1, 1)] })], 'a a aG', '2 Ma'],
    ['a* a a', [ruleOf({ noncurrentTransitions: [toCold(1)] }, tagged)], 'a a aG', '2 Ma Ma'],
    ['a- a', [ruleOf({ noncurrentTransitions: [toCold(1)] })], 'a a-', '1'],
    ['a a', [ruleOf({ noncurrentTransitions: [toCold(1)], noncurrentDays: 1 })], 'a', '1 Da'],
    [
      'a a',
      [ruleOf({ noncurrentTransitions: [{ ...toCold(1), storageClass: 'STANDARD' }] })],
      'a a',
      '1',
    ],
  ])('%s, case %#', async (writes, rules, ...expected) => {
    expect(await (await bucketOf(writes)).run(expireVersions, rules)).toEqual(expected);
  });

  test('are not listed without versioning, and small ones are not moved', async () => {
    const rules = [ruleOf({ transitions: [toWarm(1)], noncurrentTransitions: [toWarm(1)] })];
    expect(await (await bucketOf('a', {})).run(expireVersions, rules)).toEqual(['a', '0']);
    const { run } = await bucketOf('a a', {
      versioning: 'enabled',
      [transitionMinimum.field]: transitionMinimum.before,
    });
    for (const phase of [expireObjects, expireVersions])
      expect(await run(phase, rules)).toEqual(['a a', '1']);
  });

  test('of a name that Swift has hidden are counted apart from those of the name before', async () => {
    const { service, container, run } = await bucketOf('a a b');
    const hide = (more = {}) =>
      service.objects.delete({ container, name: 'b' }, { leaves: 'nothing', ...more });
    await hide();
    await expect(hide({ onlyIf: () => true })).rejects.toThrow(withCode('condition-failed'));
    const rules = [ruleOf({ noncurrentDays: 1, newerNoncurrent: 1 })];
    expect(await run(expireVersions, rules)).toEqual(['a a b', '2']);
  });

  test('are not moved if they have changed since they were listed', async () => {
    const { service, container, run, hooks } = await bucketOf('a a');
    const { entries } = await service.containers.listVersions(container, { limit: 9 });
    const [, { versionId = '' } = {}] = entries.filter((one) => one.prefix === undefined);
    hooks.before = async (call) =>
      call === 'M' &&
      service.objects.update({ container, name: 'a' }, (info) => info, { versionId });
    const rules = [ruleOf({ noncurrentTransitions: [toCold(1)] })];
    expect(await run(expireVersions, rules)).toEqual(['a a', '1 Ma']);
  });

  test('keep a marker that has got a newer version meanwhile', async () => {
    const { run, hooks, write } = await bucketOf('a-');
    hooks.before = async (call) => call === 'D' && write('a');
    expect(await run(expireVersions, [ruleOf(markers)])).toEqual(['a a-', '1 Da']);
  });
});

test('the condition of a deletion sees the version as it is then', async () => {
  const { service, container } = await bucketOf('a a a a a- b- c');
  const seen: string[] = [];
  const onlyIf = ({
    isLatest,
    isDeleteMarker,
    isExpiredMarker,
    newerNoncurrent,
    noncurrentSinceUs,
    info,
  }: DeletionCandidate) => {
    const daysCurrent =
      noncurrentSinceUs && Math.round((noncurrentSinceUs - info.modifiedUs) / 1000 / dayMs);
    seen.push(
      [+isLatest, +isDeleteMarker, +isExpiredMarker, newerNoncurrent, daysCurrent].join(''),
    );
    return false;
  };
  const { entries } = await service.containers.listVersions(container, { limit: 99 });
  for (const { name, versionId } of [
    ...entries.filter((one) => one.prefix === undefined),
    { name: 'none', versionId: 'null' },
  ])
    await expect(
      service.objects.delete({ container, name }, { versionId, onlyIf, newerCountedMax: 2 }),
    ).rejects.toThrow(withCode('condition-failed'));
  expect(seen).toEqual(['1100', '00001', '00011', '00021', '00021', '1110', '1000']);
});

// Each step takes a day: `w` writes, `d` deletes, `x` writes a version and deletes it by its ID,
// and a digit rolls back to that version.
test.each([
  ['ww0ww', 3],
  ['ww0dw', 3],
  ['ww01w', 3],
  ['ww0w1', 3],
  ['ww0w0w', 5],
  ['ww0w1xxxxxxxx', 5],
  ['www1w', 1],
  ['wwxxxxxxxx', 1],
  ['www012121212', 5],
])("with Swift's rollbacks %s, the first version is noncurrent from day %i", async (steps, day) => {
  const { service, container, clock } = await bucketOf('b');
  const { objects } = service;
  const ref = { container, name: 'a' };
  const ids: string[] = [];
  for (const step of steps) {
    if (step === 'w')
      ids.push((await objects.put({ ...ref, body: Buffer.from('x') })).info.versionId ?? '');
    else if (step === 'd') await objects.delete(ref);
    else if (step === 'x') {
      const { versionId = '' } = (await objects.put({ ...ref, body: Buffer.from('x') })).info;
      await objects.delete(ref, { versionId });
    } else await objects.restore(ref, { versionId: ids[Number(step)] ?? '' });
    await clock.advance(dayMs);
  }
  const days: number[] = [];
  const onlyIf = ({ noncurrentSinceUs = 0, info }: DeletionCandidate) => {
    days.push(Math.round((noncurrentSinceUs - info.modifiedUs) / 1000 / dayMs));
    return true;
  };
  await objects.delete(ref, { versionId: ids[0] ?? '', onlyIf });
  expect(days).toEqual([day]);
});
