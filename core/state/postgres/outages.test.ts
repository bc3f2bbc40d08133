/** Connections to PostgreSQL that go silent or are refused. */
// @needs postgresql
import { sql } from 'kysely';
import { describe, it, type TestContext } from 'vitest';
import { until } from '#common/testing/until';
import { TcpRelay } from '../../../common/testing/tcp-relay.ts';
import type { State } from '../index.ts';
import { postgresServer, TestDatabase } from '../testing/engines.ts';
import { fruits } from '../testing/fruits.ts';
import { TestPostgres } from '../testing/postgres.ts';

async function setUp({ onTestFinished }: TestContext) {
  const database = new TestDatabase('postgres');
  const relay = await TcpRelay.start({ path: `${postgresServer().folder}/.s.PGSQL.5432` });
  onTestFinished(async () => {
    relay.close();
    await database.remove();
  });
  const name = new URL(database.settings.url).pathname.slice(1);
  const url = `postgresql://pileus@${relay.address}/${name}`;
  const open = (settings = {}) => database.open([fruits], { settings: { url, ...settings } });
  const direct = await database.open([fruits]);
  return {
    relay,
    name,
    url,
    open,
    direct,
    admin: (text: string) => sql.raw(text).execute(direct.db),
  };
}

const read = async (db: State['db']) =>
  (await sql`select * from fruit where id = ${'a'}`.execute(db)).rows;
const insert = (db: State['db']) => sql`insert into fruit values ('a', 'apple', 1)`.execute(db);
const fillPool = ({ db }: State) => Promise.all([read(db), read(db), read(db)]);

describe.concurrent('a silent PostgreSQL connection', () => {
  const short = { transactionTimeoutMs: 3_000 };

  it('fails its statement, and queued statements continue on a new connection', async (context) => {
    const { relay, open } = await setUp(context);
    const { db } = await open({ ...short, connectionsMax: 1 });
    relay.silence();
    context
      .expect(await Promise.allSettled([read(db), read(db)]))
      .toMatchObject([{ reason: { kind: 'unreachable', code: 'state-away' } }, { value: [] }]);
  });

  it('fails a whole queue in bounded time', async (context) => {
    const { relay, open } = await setUp(context);
    const state = await open({ ...short, connectionsMax: 1 });
    relay.silence();
    relay.target = undefined;
    const queue = Array.from({ length: 100 }, (_, at) =>
      state.transaction(read, at % 2 ? { lock: 'fruit' } : {}).catch(({ code }) => code),
    );
    await queue[98];
    relay.close();
    context
      .expect(new Set(await Promise.all(queue)))
      .toEqual(new Set(['state-away', 'state-overloaded']));
  });

  it('releases its lock to another control plane', async (context) => {
    const { relay, open, direct } = await setUp(context);
    const state = await open(short);
    const lost = state.transaction(
      async (transaction) => {
        await insert(transaction);
        relay.silence();
      },
      { lock: 'fruit' },
    );
    await context.expect(lost).rejects.toMatchObject({ code: 'state-away' });
    context.expect(await direct.transaction(read, { lock: 'fruit' })).toEqual([]);
  });
});

it('continues to read after another control plane has added a column', async (context) => {
  const { open, admin } = await setUp(context);
  const state = await open();
  await insert(state.db);
  const ways = [
    () => read(state.db),
    () => state.transaction(read),
    () => state.transaction(read, { lock: 'fruit' }),
  ];
  for (const [at, way] of ways.entries()) {
    await fillPool(state);
    await admin(`alter table fruit add column extra${at} text`);
    context
      .expect((await Promise.all([way(), way()])).flat())
      .toMatchObject([{ id: 'a' }, { id: 'a' }]);
  }
});

it('drops all connections to a read-only server after one refusal', async (context) => {
  const { open } = await setUp(context);
  const { db } = await open();
  await Promise.all([1, 2, 3].map(() => sql`set default_transaction_read_only = on`.execute(db)));
  await context.expect(insert(db)).rejects.toMatchObject({ kind: 'busy', code: 'state-read-only' });
  await insert(db);
});

it("reports the server's reason and a remedy at the first start", async (context) => {
  const { open, admin, name, url } = await setUp(context);
  const refused = (address: string, text: RegExp) =>
    context.expect(open({ url: address })).rejects.toThrow(text);
  const asGuest = url.replace('pileus@', `${name}@`);
  await refused(asGuest, /role .* does not exist.*state\.url/);
  await admin(`create role ${name} login; revoke create on schema public from public`);
  await refused(asGuest, /permission denied for schema public.*OWNER TO/);
  await admin(`alter role ${name} connection limit 0`);
  await refused(asGuest, /too many connections.*Raise the database server/);
  await refused(`${url}?sslmode=verify-full`, /does not support SSL/);
});

it('does not acknowledge a commit whose wait for a standby was cancelled', async (context) => {
  const server = TestPostgres.start();
  server.down();
  server.up('-c synchronous_standby_names=absent -c synchronous_commit=local');
  const { open } = await setUp(context);
  context.onTestFinished(() => server.remove());
  const state = await open({ url: server.database() });
  const outcome = Promise.allSettled([
    state.transaction(async (db) => {
      await sql`set local synchronous_commit = on`.execute(db);
      await insert(db);
    }),
  ]);
  const cancel = sql`select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'`;
  await until(async () => context.expect((await cancel.execute(state.db)).rows).toHaveLength(1));
  context.expect(await outcome).toMatchObject([{ reason: { kind: 'unreachable' } }]);
});
