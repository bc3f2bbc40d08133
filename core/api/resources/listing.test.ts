/** Paging, sorting and filtering of listings. */
// @also postgresql

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isFailure } from '#common';
import { withCode } from '#common/testing/failures';
import type { ModuleMigrations, State } from '#core/state';
import { engines, TestDatabase } from '../../state/testing/engines.ts';
import { invalidPage } from '../failures.ts';
import { type ListingRules, parseListing, pickFields } from './listing.ts';
import { type Paging, readPage } from './paging.ts';

type Tables = {
  thing: {
    id: string;
    name: string | null;
    size: number | null;
    enabled: number;
    project_id: string;
  };
};
const things: ModuleMigrations = {
  room: 'thing',
  steps: [
    {
      number: 1,
      name: 'thing',
      apply: async ({ schema }) => {
        await schema
          .createTable('thing')
          .addColumn('id', 'text', (column) => column.primaryKey())
          .addColumn('name', 'text')
          .addColumn('size', 'bigint')
          .addColumn('enabled', 'integer', (column) => column.notNull())
          .addColumn('project_id', 'text', (column) => column.notNull())
          .execute();
      },
    },
  ],
};
const rows: Tables['thing'][] = [
  { id: '1', name: 'Alpha', size: 10, enabled: 1, project_id: 'p' },
  { id: '2', name: 'alphabet', size: 20, enabled: 0, project_id: 'p' },
  { id: '3', name: 'beta%', size: 10, enabled: 1, project_id: 'q' },
  { id: '4', name: null, size: null, enabled: 1, project_id: 'q' },
  { id: '5', name: 'x,"y', size: 30, enabled: 0, project_id: 'q' },
];
const rules: ListingRules = {
  table: 'thing',
  filters: { name: 'text', size: 'number', enabled: 'flag', owner: 'text:project_id' },
  operators: true,
  sortKeys: ['id', 'name', 'size'],
  defaultSort: 'id',
  limitMax: 100,
};

describe.each(engines)('listings on %s', (engine) => {
  let database: TestDatabase;
  let state: State;
  beforeAll(async () => {
    database = new TestDatabase(engine);
    state = await database.open([things]);
    await state.db.$extendTables<Tables>().insertInto('thing').values(rows).execute();
  });
  afterAll(() => database.remove());

  async function list(text: string, more: Partial<Paging<Tables, 'thing', Tables['thing']>> = {}) {
    const query = new URLSearchParams(text);
    const listing = parseListing(query, rules, invalidPage);
    const base = state.db.$extendTables<Tables>().selectFrom('thing').selectAll();
    return await readPage(base, { ...listing, ...more });
  }
  const ids = async (text: string) => (await list(text)).rows.map((row) => row.id).join('');

  it.each([
    ['name=Alpha', '1'],
    ['name=', '4'],
    ['name__contains=pha', '12'],
    ['name__startswith=alpha', '2'],
    ['name__istartswith=ALPHA', '12'],
    ['name__endswith=%25', '3'],
    ['name__contains=%25', '3'],
    ['name__icontains=_', ''],
    ['enabled=false', '25'],
    ['enabled=true&owner=q', '34'],
    ['size=10', '13'],
    ['size=gt:10', '25'],
    ['size=gte:10&size=lt:30', '123'],
    ['size=neq:10', '245'],
    ['size=in:10,30', '135'],
    ['name=in:"x,\\"y",Alpha', '15'],
    ['name=neq:Alpha', '2345'],
    ['unknown=1', '12345'],
    ['sort=size:desc,id:asc', '52134'],
    ['sort=size,name:desc', '43125'],
    ['sort_key=size&sort_key=id&sort_dir=asc&sort_dir=desc', '43125'],
    ['sort=id:desc', '54321'],
  ])('%s', async (text, expected) => {
    expect(await ids(text)).toBe(expected);
  });

  it('return every row exactly once across pages, in any sort order', async () => {
    for (const sort of ['size:asc,name:desc', 'name:desc,size:desc', 'size:desc', 'name:asc']) {
      const all = await ids(`sort=${sort}`);
      for (const limit of [1, 2, 3]) {
        let seen = '';
        let query: string | undefined = `sort=${sort}&limit=${limit}`;
        for (let pages = 0; query !== undefined && pages < 10; pages++) {
          const page = await list(query);
          seen += page.rows.map((row) => row.id).join('');
          query = page.next?.slice(1);
        }
        expect([sort, limit, seen]).toEqual([sort, limit, all]);
      }
    }
  });

  it('continue after a filtered-out marker, and handle an unknown marker as configured', async () => {
    expect(await ids('enabled=true&marker=2')).toBe('34');
    expect(await ids('marker=gone')).toBe('');
    expect((await list('marker=gone', { unknownMarker: 'first-page' })).rows).toEqual(rows);
    await expect(list('marker=gone', { unknownMarker: invalidPage })).rejects.toThrow(
      withCode('page-invalid'),
    );
    expect(await list('limit=1', { offset: 2, counted: true })).toEqual({
      rows: [rows[2]],
      next: '?limit=1&marker=3',
      count: 5,
    });
  });

  it('fill a page from several batches when a filter is computed', async () => {
    const db = state.db.$extendTables<Tables>();
    const many = Array.from({ length: 700 }, (_, at) => ({
      id: String(1_000 + at),
      name: null,
      size: at < 350 ? null : at,
      enabled: at % 90 === 0 ? 1 : 0,
      project_id: 'many',
    }));
    await db.insertInto('thing').values(many).execute();
    const keep = (batch: readonly Tables['thing'][]) => batch.filter((row) => row.enabled === 1);
    for (const direction of ['asc', 'desc']) {
      const expected = direction === 'asc' ? keep(many) : keep(many).reverse();
      const page = await list(`owner=many&sort=size:${direction}&limit=6`, {
        keep,
        offset: 1,
        counted: true,
      });
      expect([page.rows, page.count]).toEqual([expected.slice(1, 7), 8]);
    }
    await db.deleteFrom('thing').where('project_id', '=', 'many').execute();
  });

  it('reject unsupported sort keys, filters and limits', async () => {
    const said = (text: string) =>
      list(text).then(
        () => 'nothing',
        (error: unknown) => (isFailure(error) ? error.code : String(error)),
      );
    const bad = ['sort=secret', 'sort=id:up', 'limit=x', 'limit=-1', 'size=gt:ten', 'size=abc'];
    for (const text of bad) expect([text, await said(text)]).toEqual([text, 'page-invalid']);
    expect(await said(`size=in:${'1,'.repeat(500)}1`)).toBe('page-invalid');
    expect(await said("name=' or 1=1 --")).toBe('nothing');
  });
});

it('the fields parameter selects the returned fields', () => {
  const view = { id: '1', name: 'x', size: 3 };
  expect(pickFields(view, new URLSearchParams('fields=id,size'))).toEqual({ id: '1', size: 3 });
  expect(pickFields(view, new URLSearchParams('fields=id&fields=name'))).toEqual({
    id: '1',
    name: 'x',
  });
  expect(pickFields(view, new URLSearchParams())).toEqual(view);
});
