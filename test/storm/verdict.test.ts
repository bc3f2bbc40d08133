import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '#common';
import {
  type Header,
  type HistoryRecord,
  type Outage,
  readHistory,
  type Write,
} from './history.ts';
import { judge } from './verdict.ts';
import { renderVerdict } from './verdict-text.ts';

const header: Header = {
  format: 'pileus-storm-history',
  version: 1,
  seed: 1,
  startedAt: '2026-01-01T00:00:00.000Z',
  storageOnly: true,
  members: ['m1', 'm2', 'm3', 'm4', 'm5'],
  buckets: { low: [['m1', 'm2', 'm3']], high: [['m3', 'm4', 'm5']] },
  replicaSets: [
    ['m1', 'm2', 'm3'],
    ['m3', 'm4', 'm5'],
  ],
};

const at = (second: number, seconds = 0.5) => ({
  startMs: 1000 * second,
  endMs: 1000 * (second + seconds),
});
const write = (second: number, value: string | null, more: Partial<Write> = {}): Write => ({
  type: 'write',
  via: 'm1',
  key: 'k',
  value,
  outcome: 'ok',
  ...at(second),
  ...more,
});
const read = (second: number, value: string | null): HistoryRecord => ({
  type: 'read',
  via: 'm2',
  found: { k: value },
  ...at(second),
});
const verdictOn = (...records: HistoryRecord[]) => judge({ header, records });
const kindsOf = (...records: HistoryRecord[]) =>
  verdictOn(...records).violations.map(({ kind }) => kind);

describe('registers', () => {
  const unknown = { outcome: 'unknown' } as const;

  test('a lost write, a revived object and a late write are violations', () => {
    expect(kindsOf(write(1, 'a'), read(2, 'a'), write(3, null), read(4, null))).toEqual([]);
    expect(kindsOf(write(1, 'a'), read(2, null))).toEqual(['lost']);
    expect(kindsOf(write(1, 'a'), write(2, null), read(3, 'a'))).toEqual(['revived']);
    expect(kindsOf(write(1, 'a'), write(2, 'b'), read(3, 'b'), read(4, 'a'))).toEqual(['lost']);
    expect(kindsOf(read(1, 'never written'))).toEqual(['not-linearizable']);
  });

  test('a write of unknown outcome takes effect at any later time or never, but only once', () => {
    const before = [write(1, 'a', unknown), write(2, 'b')];
    expect(kindsOf(...before, read(3, 'b'))).toEqual([]);
    expect(kindsOf(...before, read(3, 'b'), read(600, 'a'))).toEqual([]);
    expect(kindsOf(...before, read(3, 'a'), read(4, 'b'))).toHaveLength(1);
    expect(kindsOf(...before, read(3, 'a'), write(4, 'c'), read(5, 'a'))).toHaveLength(1);
    expect(kindsOf(read(1, 'a'), write(2, 'a', unknown))).toHaveLength(1);
    expect(kindsOf(write(1, null, unknown), write(2, 'a'), read(600, null))).toEqual([]);
  });

  test('a condition must hold for a write, and must not for a refusal', () => {
    const create = (second: number, value: string, outcome: Write['outcome'] = 'ok') =>
      write(second, value, { expects: null, outcome });
    expect(kindsOf(create(1, 'a'), create(2, 'b'))).toEqual(['not-linearizable']);
    expect(kindsOf(create(1, 'a', 'condition-failed'))).toEqual(['not-linearizable']);
    expect(kindsOf(write(1, 'unread', unknown), create(2, 'b', 'condition-failed'))).toEqual([]);
    expect(kindsOf(write(1, 'a'), write(2, 'b', { expects: 'a' }), read(3, 'b'))).toEqual([]);
    expect(kindsOf(write(1, 'a'), create(2, 'b', 'unknown'), read(3, 'b'))).toHaveLength(1);
  });

  test('histories of a correct register pass, also with many open and overlapping writes', () => {
    const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
    for (let run = 0; run < 30; run++) {
      let state: string | null = null;
      // Request `n` takes effect at second `n`, if at all.
      const records = Array.from({ length: 60 }, (_, n): HistoryRecord => {
        const around = at(n - random.unit() * 4, 0);
        const span = { startMs: around.startMs, endMs: 1000 * (n + random.unit() * 4) };
        if (random.below(3) === 0) return { type: 'read', via: 'm1', found: { k: state }, ...span };
        const value = random.below(5) === 0 ? null : `v${n}`;
        const expects = value === null ? undefined : [null, state, undefined][random.below(3)];
        const condition = expects === undefined ? {} : { expects };
        const isMet = expects === undefined || expects === state;
        const isUnknown = random.below(4) === 0;
        if (isMet && !(isUnknown && random.below(2) === 0)) state = value;
        const early = at(n - random.unit() * 30, 0);
        if (isUnknown) return write(0, value, { ...condition, ...early, outcome: 'unknown' });
        return write(0, value, {
          ...condition,
          ...span,
          outcome: isMet ? 'ok' : 'condition-failed',
        });
      });
      expect(verdictOn(...records).violations).toEqual([]);
    }
  });

  test('a long history is checked in segments, which hide no violation', () => {
    const history = (staleAt: number) =>
      Array.from({ length: 500 }, (_, n) => [
        write(4 * n, `${n} unread`, unknown),
        write(4 * n + 1, String(n)),
        read(4 * n + 2, String(n)),
        read(4 * n + 3, String(n === staleAt ? n - 1 : n)),
      ]).flat();
    expect(kindsOf(...history(-1))).toEqual([]);
    for (let staleAt = 1; staleAt < 24; staleAt++)
      expect(kindsOf(...history(staleAt).slice(0, 120))).toEqual(['lost']);
  });
});

describe('pauses', () => {
  const outage = (of: Outage['of'], member: string, peer?: string): Outage => ({
    type: 'outage',
    of,
    member,
    ...(peer && { peer }),
    ...at(10, 20),
  });
  const down = (member: string) => outage('member', member);
  /** Of a client that waits from the start of the faults until 2 s after their end. */
  const pauseOf = (via: string, bucket: string, ...outages: Outage[]) => {
    const wait = { type: 'wait', service: 's3', via, bucket, errors: [], ...at(10, 22) } as const;
    const { pauseSeconds, passed } = verdictOn(...outages, { ...wait, errors: [] });
    const seconds = Math.max(pauseSeconds.s3Shared, pauseSeconds.s3Member);
    expect(passed).toBe(seconds <= 5);
    return seconds;
  };

  test('two members down excuse only the buckets that have lost their quorum', () => {
    expect(pauseOf('shared', 'low', down('m1'))).toBe(22);
    expect(pauseOf('shared', 'low', down('m1'), down('m2'))).toBe(2);
    expect(pauseOf('shared', 'high', down('m1'), down('m2'))).toBe(22);
  });

  test('a wrong clock excuses its member, and not its replicas', () => {
    expect(pauseOf('m1', 'low', outage('service', 'm1'))).toBe(2);
    expect(pauseOf('m3', 'low', outage('service', 'm1'), down('m2'))).toBe(22);
  });

  test('a broken link excuses a member only without a quorum, and never the shared address', () => {
    const link = outage('link', 'm2', 'm4');
    expect(pauseOf('m4', 'low', link)).toBe(22);
    expect(pauseOf('m4', 'low', link, down('m1'))).toBe(2);
    expect(pauseOf('shared', 'low', link, down('m1'))).toBe(22);
    expect(pauseOf('m4', 'low', outage('link', 'clients', 'm4'))).toBe(2);
  });

  test('logins may pause for 30 s in a storage-only cluster', () => {
    const login = (seconds: number) =>
      kindsOf({ type: 'wait', service: 'login', via: 'shared', errors: [], ...at(0, seconds) });
    expect([login(30), login(30.1)]).toEqual([[], ['pause']]);
  });
});

test('a saved history of version 1 is checked again', async () => {
  const verdict = judge(await readHistory(join(import.meta.dirname, 'golden/history-v1.jsonl')));
  expect(verdict).toMatchObject({
    passed: false,
    faults: [
      { fault: 'kill', pauseSeconds: { s3Shared: 1.5 }, recoverySeconds: 4 },
      { fault: 'rollback' },
    ],
    withoutQuorum: [{ seconds: 10, s3WaitSeconds: 11.5 }],
    violations: [{ kind: 'revived' }],
  });
  expect(renderVerdict(verdict)).toContain(
    'revived: b/0/1: 00:00:30.000 +5.000 ms via m2: read aa',
  );
  await expect(readHistory(import.meta.filename)).rejects.toMatchObject({ code: 'bad-history' });
});
