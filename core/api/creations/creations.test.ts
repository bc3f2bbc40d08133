/** Requests with an idempotency key. */
// @also postgresql
import { Type } from 'typebox';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { randomUuid, silentLogger, systemClock, systemRandom } from '#common';
import { request } from '#common/testing/http';
import type { ModuleMigrations, State } from '#core/state';
import { engines, TestDatabase } from '../../state/testing/engines.ts';
import { type Caller, routesFor } from '../routes.ts';
import type { ApiServer } from '../server.ts';
import { startTestServer } from '../testing/service.ts';
import { Creations } from './creations.ts';
import { apiMigrations } from './migrations.ts';

type Tables = { thing: { id: string; name: string } };

const thingMigrations: ModuleMigrations = {
  room: 'things',
  steps: [
    {
      number: 1,
      name: 'things',
      apply: async ({ schema }) => {
        await schema
          .createTable('thing')
          .addColumn('id', 'text', (column) => column.primaryKey())
          .addColumn('name', 'text', (column) => column.notNull().unique())
          .execute();
      },
    },
  ],
};

const sealer = {
  seal: (purpose: string, text: string) =>
    Buffer.from(JSON.stringify([purpose, text])).toString('base64'),
  open: (purpose: string, sealed: string) => {
    const [sealedFor, text] = JSON.parse(Buffer.from(sealed, 'base64').toString());
    expect(sealedFor).toBe(purpose);
    return text;
  },
};

const route = routesFor<Caller>();
const body = Type.Object({
  name: Type.Optional(Type.String()),
  things: Type.Optional(Type.Array(Type.String())),
});

describe.each(engines)('requests with a key on %s', (engine) => {
  let database: TestDatabase;
  let state: State;
  let server: ApiServer;
  /** Runs between the commit and the response. */
  let afterwards: (name: string) => Promise<void> = async () => {};

  const routes = [
    route({
      method: 'POST',
      path: '/things',
      policy: 'any-token',
      body,
      handle: async ({ body: given }) => {
        const names = given.things ?? [given.name];
        const made = await state.transaction(async (tx) => {
          const rows = names.map((name) => ({
            id: randomUuid(systemRandom),
            name: String(name),
          }));
          await tx.$extendTables<Tables>().insertInto('thing').values(rows).execute();
          return rows;
        });
        await afterwards(String(given.name));
        const [thing] = made;
        return {
          status: 202,
          body:
            given.things !== undefined
              ? { things: made }
              : { thing: { ...thing, password: 'once' } },
        };
      },
    }),
    route({
      method: 'GET',
      path: '/things/:thing_id',
      policy: 'any-token',
      handle: async ({ params }) => {
        const thing = await state.db
          .$extendTables<Tables>()
          .selectFrom('thing')
          .selectAll()
          .where('id', '=', params.thing_id ?? '')
          .executeTakeFirst();
        return thing === undefined ? { status: 404 } : { body: { thing } };
      },
    }),
    // Creates a resource in another service first, and deletes it if the rest fails.
    route({
      method: 'POST',
      path: '/wholes',
      policy: 'any-token',
      body,
      handle: async ({ body: given }) => {
        const headers = { 'x-auth-token': 'good', 'content-type': 'application/json' };
        const part = JSON.stringify({ name: `part of ${given.name}` });
        const made = await server.call({ method: 'POST', path: '/things', headers, body: part });
        const { id } = JSON.parse(made.text).thing;
        try {
          await afterwards('whole');
        } catch (error) {
          const things = state.db.$extendTables<Tables>();
          await things.deleteFrom('thing').where('id', '=', id).execute();
          throw error;
        }
        return { status: 202, body: { whole: { part: id } } };
      },
    }),
    route({
      method: 'POST',
      path: '/things/:thing_id/action',
      policy: 'any-token',
      body,
      handle: async () => {
        await state.transaction((tx) =>
          tx
            .$extendTables<Tables>()
            .insertInto('thing')
            .values({ id: randomUuid(systemRandom), name: 'by an action' })
            .execute(),
        );
        await afterwards('action');
        return { status: 202 };
      },
    }),
  ];

  async function start(owner = 'one'): Promise<void> {
    const log = silentLogger;
    const creations = new Creations({
      state,
      owner,
      sealer,
      clock: systemClock,
      random: systemRandom,
      log,
    });
    server = await startTestServer({ routes }, { creations });
  }

  /** Simulates a kill: the old process writes nothing more, and a new one starts. */
  async function restart(owner?: string): Promise<void> {
    await state.close();
    await server.close();
    state = await database.open([apiMigrations, thingMigrations]);
    await start(owner);
  }

  async function post(key: string | undefined, given: unknown, path = '/things') {
    const answer = await request(server.url + path, {
      method: 'POST',
      headers: {
        'x-auth-token': 'good',
        'content-type': 'application/json',
        ...(key === undefined ? {} : { 'idempotency-key': key }),
      },
      body: JSON.stringify(given),
    });
    const text = await answer.body.text();
    return {
      status: answer.statusCode,
      json: text === '' ? undefined : JSON.parse(text),
      replayed: answer.headers['idempotency-replayed'],
    };
  }

  const names = async () => {
    const rows = await state.db
      .$extendTables<Tables>()
      .selectFrom('thing')
      .select('name')
      .orderBy('name')
      .execute();
    return rows.map(({ name }) => name);
  };

  beforeEach(async () => {
    afterwards = async () => {};
    database = new TestDatabase(engine);
    state = await database.open([apiMigrations, thingMigrations]);
    await start();
  });
  afterEach(async () => {
    await server.close();
    await database.remove();
  });

  it('replays the first response to a retry, also after a restart', async () => {
    const first = await post('k', { name: 'a' });
    expect(first).toMatchObject({ status: 202, json: { thing: { name: 'a', password: 'once' } } });
    expect(await post('k', { name: 'a' })).toEqual({ ...first, replayed: 'true' });
    await restart('another');
    expect(await post('k', { name: 'a' })).toEqual({ ...first, replayed: 'true' });
    expect(await names()).toEqual(['a']);
  });

  it('rejects a different body under the same key, and malformed keys', async () => {
    await post('k', { name: 'a' });
    expect(await post('k', { name: 'b' })).toMatchObject({
      status: 422,
      json: { message: expect.stringContaining('another body') },
    });
    expect(await post('a b', { name: 'b' })).toMatchObject({ status: 400 });
    expect(await names()).toEqual(['a']);
  });

  it('creates one resource for many concurrent attempts', async () => {
    const all = await Promise.all(Array.from({ length: 8 }, () => post('k', { name: 'a' })));
    expect(new Set(all.map(({ json }) => json.thing.id)).size).toBe(1);
    expect(all.map(({ status }) => status)).toEqual(Array.from({ length: 8 }, () => 202));
  });

  it('finds the created resource if the process died before responding', async () => {
    afterwards = () => state.close();
    await post('k', { name: 'a' });
    await post('many', { things: ['b', 'c'] });
    afterwards = async () => {};
    await restart();
    const again = await post('k', { name: 'a' });
    expect(again).toMatchObject({ status: 201, json: { thing: { name: 'a' } }, replayed: 'true' });
    expect(await post('k', { name: 'a' })).toEqual(again);
    expect(await names()).toEqual(['a']);
  });

  it('finds every resource of a bulk creation', async () => {
    afterwards = () => state.close();
    await post('many', { things: ['b', 'c'] });
    afterwards = async () => {};
    await restart();
    expect(await post('many', { things: ['b', 'c'] })).toMatchObject({
      json: { things: [{ name: 'b' }, { name: 'c' }] },
    });
    expect(await names()).toEqual(['b', 'c']);
  });

  it('reports that an action was executed if its response was lost', async () => {
    afterwards = () => state.close();
    await post('k', {}, '/things/1/action');
    afterwards = async () => {};
    await restart();
    expect(await post('k', {}, '/things/1/action')).toMatchObject({ status: 409 });
    expect(await names()).toEqual(['by an action']);
  });

  it('reuses resources created in other services, unless the attempt was rolled back', async () => {
    afterwards = async (what) => {
      if (what === 'whole') await state.close();
    };
    await post('k', { name: 'a' }, '/wholes');
    afterwards = async () => {};
    await restart();
    expect(await post('k', { name: 'a' }, '/wholes')).toMatchObject({ status: 202 });
    expect(await names()).toEqual(['part of a']);
    afterwards = async (what) => {
      if (what === 'whole') throw new Error('refused');
    };
    expect(await post('l', { name: 'b' }, '/wholes')).toMatchObject({ status: 500 });
    expect(await names()).toEqual(['part of a']);
    afterwards = async () => {};
    expect(await post('l', { name: 'b' }, '/wholes')).toMatchObject({ status: 202 });
    expect(await names()).toEqual(['part of a', 'part of b']);
  });

  it('rejects a retry while a live process may still hold the request', async () => {
    afterwards = () => state.close();
    await post('k', { name: 'a' });
    await restart('another');
    expect(await post('k', { name: 'a' })).toMatchObject({ status: 409 });
  });

  it('reruns a rejected request, and checks what a failed attempt inserted', async () => {
    await post(undefined, { name: 'a' });
    expect((await post('k', { name: 'a' })).status).toBeGreaterThanOrEqual(400);
    await state.db.$extendTables<Tables>().deleteFrom('thing').execute();
    expect(await post('k', { name: 'a' })).toMatchObject({ status: 202 });
    afterwards = async () => {
      throw new Error('after the commit');
    };
    expect(await post('left', { name: 'b' })).toMatchObject({ status: 500 });
    expect(await post('left', { name: 'b' })).toMatchObject({ status: 201 });
    expect(await names()).toEqual(['a', 'b']);
  });
});
