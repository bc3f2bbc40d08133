/** The event feed and the audit trail. */
// @also postgresql

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
  VirtualClock,
} from '#common';
import { AuditOutbox } from '#common/audit/audit-outbox';
import type { OutboxRows } from '#common/audit/outbox-row';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import type { State } from '#core/state';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import {
  type AuditRecord,
  AuditTrail,
  Events,
  journalMigrations,
  journalSettings,
  startAuditForwarding,
  startJournalPruning,
} from './index.ts';

const settings = defaultsOf(journalSettings);

describe.each(engines)('the journal on %s', (engine) => {
  let database: TestDatabase;
  let state: State;
  beforeEach(async () => {
    database = new TestDatabase(engine);
    state = await database.open([journalMigrations]);
  });
  afterEach(() => database.remove());

  it('removes signal secrets that an earlier version recorded, and nothing else', async () => {
    const earlier = new TestDatabase(engine);
    const steps = journalMigrations.steps.slice(0, 2);
    const before = await earlier.open([{ room: 'journal', steps }]);
    const row = {
      at_us: 1,
      status: 200,
      service: 's',
      method: 'POST',
      address: '',
      request_id: '',
    };
    const auditOf = ({ db }: State) => db.$extendTables<{ audit: Record<string, unknown> }>();
    await auditOf(before)
      .insertInto('audit')
      .values([
        { ...row, id: 'a', action: 'POST /v1/:project_id/signals/:token', path: '/signals/hush' },
        { ...row, id: 'b', action: 'stacks:create', path: '/stacks' },
      ])
      .execute();
    await before.close();
    const after = auditOf(await earlier.open([journalMigrations]));
    const rows = await after.selectFrom('audit').select('path').orderBy('id').execute();
    await earlier.remove();
    expect(rows).toEqual([
      { path: '/orchestration/v1/:project_id/signals/:token' },
      { path: '/stacks' },
    ]);
  });

  const emit = (events: Events, type: string, projectId = 'p') =>
    state.transaction((tx) => events.emit(tx, { type, projectId, payload: { type } }));

  it('returns every event once, in order, from any cursor', async () => {
    const events = new Events(state, systemClock, systemRandom);
    const start = await events.end();
    await emit(events, 'image.create');
    await emit(events, 'image.delete', 'q');
    const failing = state.transaction(async (tx) => {
      await events.emit(tx, { type: 'never' });
      throw new Error('no');
    });
    await expect(failing).rejects.toThrow('no');
    const all = await events.list({ after: start, limit: 10 });
    expect(all.map(({ type, payload }) => [type, payload])).toEqual([
      ['image.create', { type: 'image.create' }],
      ['image.delete', { type: 'image.delete' }],
    ]);
    await emit(events, 'volume.create');
    const more = await events.list({ after: all[1]?.cursor, limit: 10 });
    expect(more.map(({ type }) => type)).toEqual(['volume.create']);
    const types = async (filter: object) =>
      (await events.list({ limit: 10, ...filter })).map(({ type }) => type);
    expect(await types({ type: 'image.' })).toEqual(['image.create', 'image.delete']);
    expect(await types({ projectId: 'q' })).toEqual(['image.delete']);
    expect(await types({ after: await events.end() })).toEqual([]);
    await expect(events.list({ after: 'x', limit: 1 })).rejects.toThrow(withCode('bad-cursor'));
  });

  it('lets no reader miss an event under concurrent writers', async () => {
    const other = engine === 'sqlite' ? state : await database.open([journalMigrations]);
    const writers = [state, other].map((one) => new Events(one, systemClock, systemRandom));
    const seen: string[] = [];
    const events = new Events(state, systemClock, systemRandom);
    // Taken before the first writer starts, to exclude earlier events.
    const start = await events.end();
    const follow = async () => {
      let after = start;
      // The last events are final only once every older transaction of the server has ended.
      while (seen.length < 200) {
        const page = await events.list({ after, limit: 50 });
        seen.push(...page.map(({ type }) => type));
        after = page.at(-1)?.cursor ?? after;
      }
      return events.list({ after, limit: 50 });
    };
    const following = follow();
    await Promise.all(
      Array.from({ length: 200 }, (_, at) =>
        (at % 2 === 0 ? state : other).transaction(async (tx) => {
          await writers[at % 2]?.emit(tx, { type: `t${at}` });
          // Makes transactions commit out of sequence.
          await systemClock.sleep(at % 7);
        }),
      ),
    );
    expect(await following).toEqual([]);
    expect(new Set(seen).size).toBe(200);
  });

  const record = (over: Partial<AuditRecord>): AuditRecord => ({
    atUs: 1_000_000,
    service: 'identity',
    action: 'identity:create_user',
    method: 'POST',
    path: '/v3/users',
    status: 201,
    userId: 'u',
    projectId: 'p',
    from: '10.0.0.1',
    requestId: 'req-1',
    globalRequestId: undefined,
    ...over,
  });

  it('stores audit records, and filters and pages them', async () => {
    const audit = new AuditTrail({
      state,
      settings,
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
    });
    for (let at = 0; at < 1_200; at++)
      audit.record(
        record({ atUs: at * 1000, status: at % 3 === 0 ? 403 : 201, userId: `u${at % 5}` }),
      );
    await audit.close();
    const first = await audit.list({ limit: 1_000 });
    expect([first.length, first[0]?.atUs]).toEqual([1_000, 1_199_000]);
    const rest = await audit.list({ limit: 1_000, marker: first.at(-1)?.id });
    expect([rest.length, rest.at(-1)?.atUs]).toEqual([200, 0]);
    const refused = await audit.list({
      userId: 'u0',
      failed: true,
      sinceUs: 600_000,
      limit: 1_000,
    });
    expect(refused.length).toBe(40);
    expect(refused.every(({ status, userId }) => status === 403 && userId === 'u0')).toBe(true);
    expect(await audit.list({ service: 'image', limit: 10 })).toEqual([]);
  });

  it('takes each record of the outbox once, whenever the control plane died', async () => {
    const rows = new Map<string, string>();
    let isDying = true;
    const outbox: OutboxRows = {
      put: async (name, text) => void rows.set(name, text),
      list: async (after, limit) =>
        [...rows]
          .map(([name, text]) => ({ name, text }))
          .filter(({ name }) => name > after)
          .sort((a, b) => (a.name < b.name ? -1 : 1))
          .slice(0, limit),
      remove: async (name) => {
        if (isDying) throw new Error('killed');
        rows.delete(name);
      },
    };
    const parts = {
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
    };
    const dataPlane = new AuditOutbox({ ...parts, rows: outbox });
    for (let at = 0; at < 60; at++) await dataPlane.record(record({ resourceName: `b\0${at}` }));
    rows.set('later release', '{"format":"pileus-audit","version":2}');
    const findName = async ({ id }: { id: string }) => `name of ${id}`;
    const open = () => new AuditTrail({ ...parts, state, settings, outbox, findName });
    await open().close();
    isDying = false;
    const audit = open();
    await dataPlane.record(record({ resourceName: 'last' }));
    expect(await audit.list({ user: 'name of u', limit: 100 })).toHaveLength(61);
    expect(await audit.list({ resource: 'b\ufffd7', limit: 100 })).toHaveLength(1);
    expect([...rows.keys()]).toEqual(['later release']);
    await audit.close();
  });

  it('follows the audit log in the order of arrival, and passes it to each target', async () => {
    const parts = { state, clock: systemClock, log: silentLogger, observers: noObservers };
    const audit = new AuditTrail({ ...parts, settings, random: systemRandom });
    const add = (resourceName: string, atUs: number) =>
      audit.record(record({ resourceName, atUs }));
    const namesOf = (all: readonly AuditRecord[]) => all.map((one) => one.resourceName);
    add('before', 5);
    const start = await audit.follow(undefined, { limit: 2 });
    expect(start.records).toEqual([]);
    for (const [at, name] of ['c', 'b', 'a'].entries()) add(name, 30 - at);
    const first = await audit.follow(start.cursor, { limit: 2 });
    const second = await audit.follow(first.cursor, { limit: 2 });
    expect([namesOf(first.records), namesOf(second.records)]).toEqual([['c', 'b'], ['a']]);

    const heard: Record<string, unknown[]> = { open: [], full: [], failing: [] };
    const forward = async (room: Record<string, number>, count: number) => {
      const job = startAuditForwarding({
        ...{ ...parts, audit },
        targets: async () => Object.keys(heard).map((name) => ({ name, sinceUs: 10 })),
        enqueue: async (target, records) => {
          if (room[target] === undefined) throw new Error('no quorum');
          const taken = records.slice(0, room[target]);
          room[target] = 0;
          heard[target]?.push(...namesOf(taken));
          return taken.length;
        },
      });
      await until(() => expect(Object.values(heard).flat()).toHaveLength(count));
      await job.stop();
    };
    await forward({ open: 9, full: 1 }, 4);
    expect(heard).toEqual({ open: ['c', 'b', 'a'], full: ['c'], failing: [] });
    await forward({ open: 9, full: 9, failing: 9 }, 9);
    for (const names of Object.values(heard)) expect(names).toEqual(['c', 'b', 'a']);
    await audit.close();
  });

  it.each(['during a recovery', 'when the clock jumps forward'])(
    'prunes nothing %s',
    async (when) => {
      const events = new Events(state, new VirtualClock(0), systemRandom);
      await emit(events, 'kept');
      const isRecovery = when === 'during a recovery';
      const clock = new VirtualClock(isRecovery ? 10_000 * 86_400_000_000 : 0);
      const isHeld = async () => {
        clock.nowUs = () => 10_000 * 86_400_000_000;
        if (!isRecovery) clock.earliestUs = () => 0;
        return isRecovery;
      };
      // Stopping waits for the first step.
      await startJournalPruning({
        state,
        settings,
        clock,
        log: silentLogger,
        observers: noObservers,
        isHeld,
      }).stop();
      expect(await events.list({ limit: 10 })).toHaveLength(1);
    },
  );

  it('prunes expired events and audit records', async () => {
    const clock = new VirtualClock(10_000 * 86_400_000_000);
    const old = new VirtualClock(0);
    await emit(new Events(state, old, systemRandom), 'old');
    await emit(new Events(state, clock, systemRandom), 'new');
    const audit = new AuditTrail({
      state,
      settings,
      clock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
    });
    audit.record(record({ atUs: 0 }));
    audit.record(record({ atUs: clock.nowUs() }));
    await audit.close();
    const keeping = startJournalPruning({
      state,
      settings,
      clock,
      log: silentLogger,
      observers: noObservers,
    });
    const events = new Events(state, clock, systemRandom);
    await until(async () =>
      expect((await events.list({ limit: 10 })).map(({ type }) => type)).toEqual(['new']),
    );
    await until(async () => expect((await audit.list({ limit: 10 })).length).toBe(1));
    await keeping.stop();
  });
});
