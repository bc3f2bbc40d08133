/** The outbox keeps every change, delays no response for long, and bounds what refusals store. */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { seededRandom, silentLogger, VirtualClock } from '../index.ts';
import { noObservers } from '../work/observers.ts';
import { AuditOutbox, limitedPerActorMax } from './audit-outbox.ts';
import type { AuditRecord } from './audit-record.ts';
import { decodeOutboxRow } from './outbox-row.ts';

const golden = readFileSync(new URL('golden/outbox-row-1.json', import.meta.url), 'utf8');
const [change] = decodeOutboxRow(golden) as [AuditRecord & { id: string }];

function open() {
  const clock = new VirtualClock(0);
  const store = { state: 'up', records: [] as AuditRecord[] };
  const put = async (_name: string, text: string) => {
    if (store.state === 'hung') await new Promise(() => {});
    if (store.state === 'down') throw new Error('no quorum');
    store.records.push(...(decodeOutboxRow(text) ?? []));
  };
  const random = seededRandom(1);
  return {
    clock,
    store,
    outbox: new AuditOutbox({
      rows: { put },
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
    }),
  };
}

test('a change is stored when its response may be sent, as version 1 has it', async () => {
  const { outbox, store } = open();
  await outbox.record(change);
  expect(store.records).toEqual([{ ...change, id: expect.any(String) }]);
  expect(change).toMatchObject({ resourceName: 'photos', details: { public: 'true' } });
});

test('records wait for storage that is down, and responses do not', async () => {
  const { outbox, store, clock } = open();
  store.state = 'down';
  for (let at = 0; at < 100; at++) await outbox.record({ ...change, requestId: String(at) });
  store.state = 'up';
  await clock.advance(60_000);
  expect(new Set(store.records.map(({ requestId }) => requestId)).size).toBe(100);
});

test('storage that hangs delays a response by seconds', async () => {
  const { outbox, store, clock } = open();
  store.state = 'hung';
  const answered = outbox.record(change).then(() => 'answered');
  await clock.advance(3_000);
  expect(await answered).toBe('answered');
});

test("a flood of refusals is counted, and hides neither changes nor others' refusals", async () => {
  const { outbox, store, clock } = open();
  for (let at = 0; at < limitedPerActorMax + 50; at++)
    await outbox.record({ ...change, status: 403 });
  await outbox.record(change);
  await outbox.record({ ...change, status: 403, userId: 'other' });
  await clock.advance(60_000);
  expect(store.records.slice(limitedPerActorMax)).toMatchObject([
    { status: 204 },
    { userId: 'other' },
    { status: 403, details: { omitted: '49' } },
  ]);
});
