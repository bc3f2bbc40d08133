/**
 * Conditional requests are linearizable, even while a storage process restarts. `PILEUS_RACES=1000`
 * sets the number of rounds.
 */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { findViolation, type Operation, type Value } from '../storm/linearizability.ts';
import { S3Client } from '../support/s3-client.ts';
import { SplitCloud } from '../support/split-cloud.ts';

let cloud: SplitCloud;
let s3: S3Client;
const rounds = Number(process.env.PILEUS_RACES ?? casesOf({ usual: 6, all: 12 }));
const seed = Number(process.env.PILEUS_TEST_SEED ?? 0);
const clients = 50;

beforeAll(async () => {
  cloud = await SplitCloud.start('conditional');
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  expect((await s3.send({ method: 'PUT', path: '/races' })).status).toBe(200);
});
afterAll(async () => {
  s3.close();
  await cloud.remove();
});

/** Checks the responses against the stored value. Returns how many clients saw success. */
async function race(key: string): Promise<number> {
  const answers = await Promise.all(
    Array.from({ length: clients }, (_, client) =>
      s3.send({
        method: 'PUT',
        path: `/races/${key}`,
        headers: { 'if-none-match': '*' },
        body: `client ${client}`,
      }),
    ),
  );
  const won = answers.flatMap(({ status }, client) => (status === 200 ? [client] : []));
  const open = answers.flatMap(({ status }, client) =>
    [200, 409, 412].includes(status) ? [] : [client],
  );
  const { body } = await s3.send({ method: 'GET', path: `/races/${key}` });
  const held = Number(/^client (\d+)$/.exec(body.toString())?.[1] ?? Number.NaN);
  expect(won.length, `winners of ${key}`).toBeLessThanOrEqual(1);
  // A client without a response may have won, but a refused one has not.
  if (won.length === 1) expect(held).toBe(won[0]);
  else expect(open).toContain(held);
  return won.length;
}

test('exactly one of fifty concurrent creates of a key succeeds', async () => {
  for (let round = 0; round < rounds; round++) {
    expect(await race(`whole-${round}`), `round ${round}`).toBe(1);
  }
});

test('concurrent creates stay exclusive while a storage process restarts', async () => {
  for (let round = 0; round < Math.max(2, rounds / 4); round++) {
    const racing = race(`stopped-${round}`);
    cloud.signal('storage-2', 'SIGSTOP');
    await racing;
    await race(`away-${round}`);
    cloud.signal('storage-2', 'SIGCONT');
    await race(`back-${round}`);
  }
});

const etagOf = (text: string) => createHash('md5').update(text).digest('hex');
/** A logical clock that orders the requests of a history. */
let ticks = 0;
const nextTick = () => ++ticks;

/** A client that reads, writes, replaces and deletes one key, and records the responses. */
async function runClient(key: string, client: number, steps: number): Promise<Operation[]> {
  const history: Operation[] = [];
  let seen: Value;
  let random = client * 7919 + 17 + seed;
  const next = (below: number) => {
    random = (Math.imul(random, 1_103_515_245) + 12_345) >>> 0;
    return (random >>> 16) % below;
  };
  for (let step = 0; step < steps; step++) {
    const text = `${client}.${step}`;
    const created = etagOf(text);
    const kind =
      (['get', 'get', 'put', 'create', 'swap', 'swap', 'delete'] as const)[next(7)] ?? 'get';
    const expected: Value = seen;
    if (kind === 'swap' && expected === undefined) continue;
    const startMs = nextTick();
    const headers: Record<string, string> =
      kind === 'create'
        ? { 'if-none-match': '*' }
        : kind === 'swap'
          ? { 'if-match': `"${expected}"` }
          : {};
    const method = kind === 'get' ? 'GET' : kind === 'delete' ? 'DELETE' : 'PUT';
    const isWrite = method === 'PUT';
    const answer = await s3.send({
      method,
      path: `/races/${key}`,
      headers,
      ...(isWrite ? { body: text } : {}),
    });
    const { status } = answer;
    const found = answer.headers.etag?.replaceAll('"', '');
    const unknown = status >= 500 || status === 409;
    const told = `${kind} by ${text} -> ${status} ${kind === 'get' ? found : ''} (saw ${expected})`;
    const apply = (state: Value) => {
      const fits =
        kind === 'create' ? state === undefined : kind === 'swap' ? state === expected : true;
      if (kind === 'get') {
        const right = status === 200 ? state === found : status === 404 && state === undefined;
        return right ? { next: state, isRead: true } : ('impossible' as const);
      }
      if (unknown) return { next: fits ? (kind === 'delete' ? undefined : created) : state };
      if (status >= 400) return fits ? ('impossible' as const) : { next: state };
      return fits ? { next: kind === 'delete' ? undefined : created } : ('impossible' as const);
    };
    if (kind === 'get' && unknown) continue;
    const endMs = unknown ? Number.POSITIVE_INFINITY : nextTick();
    history.push({ startMs, endMs, apply, mayVanish: unknown, told });
    if (kind === 'get') seen = status === 200 ? found : undefined;
    else if (isWrite && status === 200) seen = created;
  }
  return history;
}

test('a history of conditional and plain requests is linearizable', async () => {
  for (let round = 0; round < Math.max(3, rounds / 4); round++) {
    const key = `history-${round}`;
    const running = Array.from({ length: 6 }, (_, client) =>
      runClient(key, client + round * 10, 14),
    );
    if (round % 2 === 1) {
      cloud.signal('storage-3', 'SIGSTOP');
      await Promise.race([sleep(700), ...running]);
      cloud.signal('storage-3', 'SIGCONT');
    }
    const history = (await Promise.all(running)).flat();
    expect(history.length).toBeGreaterThan(30);
    expect(findViolation(history, undefined), `round ${round}`).toBeUndefined();
  }
});
