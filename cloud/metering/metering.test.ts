/** The metering service through its API. */
// @also postgresql

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { Policy } from '#core/api';
import { engines } from '../../core/state/testing/engines.ts';
import { meteringRules } from './policies.ts';
import { purgeNextGroup } from './purge.ts';
import { Readings } from './readings.ts';
import { type MeteringCloud, projects, startMeteringCloud } from './testing/cloud.ts';

const minute = { granularity: '1 minute', points: 1_440 };
const plain = { name: 'cookies', definition: [{ granularity: '1 second' }] };
const server = '75c44741-cc60-4033-804e-2d3098c7d2e9';
const missing = '95c44741-cc60-4033-804e-2d3098c7d2e9';
const disk = '85c44741-cc60-4033-804e-2d3098c7d2e9';

describe.each(engines)('the metering service on %s', (engine) => {
  let cloud: MeteringCloud;
  beforeAll(async () => {
    cloud = await startMeteringCloud(engine);
    for (const body of [plain, { name: 'minutes', definition: [minute] }])
      expect((await cloud.call('admin', 'POST', '/archive_policy', body)).status).toBe(201);
  });
  afterAll(() => cloud.close());

  const created = async (token: string, path: string, body: unknown) => {
    const answer = await cloud.call(token, 'POST', path, body);
    expect(answer, JSON.stringify(answer.body)).toMatchObject({ status: 201 });
    return answer.body;
  };
  const newMetric = async (policy = 'cookies') =>
    (await created('member', '/metric', { archive_policy_name: policy })).id as string;
  const post = async (path: string, measures: unknown, token = 'member') =>
    (await cloud.call(token, 'POST', path, measures)).status;

  it("has Gnocchi's default archive policies, and stores new ones", async () => {
    const all = await cloud.get('reader', '/archive_policy');
    const names = all.map(({ name }: { name: string }) => name);
    expect(names).toEqual(expect.arrayContaining(['low', 'medium', 'high', 'ceilometer-low-rate']));
    expect(await cloud.get('reader', '/archive_policy/medium')).toEqual({
      name: 'medium',
      back_window: 0,
      definition: [
        { granularity: '0:01:00', points: 10_080, timespan: '7 days, 0:00:00' },
        { granularity: '1:00:00', points: 8_760, timespan: '365 days, 0:00:00' },
      ],
      aggregation_methods: ['count', 'max', 'mean', 'min', 'std', 'sum'],
    });
    const late = { ...plain, name: 'late', back_window: '2' };
    expect((await created('admin', '/archive_policy', late)).back_window).toBe(2);
    const change = (definition: unknown) =>
      cloud.call('admin', 'PATCH', '/archive_policy/minutes', { definition });
    expect((await change([{ granularity: 60, points: 2_000 }])).body.definition[0].points).toBe(
      2_000,
    );
    expect((await change([{ granularity: 5 }])).body.description).toBe(
      'Archive policy minutes does not support change: 60.0 granularity interval was changed',
    );
    expect((await cloud.call('member', 'POST', '/archive_policy', plain)).status).toBe(403);
    expect((await cloud.call('admin', 'POST', '/archive_policy', plain)).status).toBe(409);
    const wrong = { name: 'x', definition: [{ granularity: 1, points: 60, timespan: '0:01:01' }] };
    expect((await cloud.call('admin', 'POST', '/archive_policy', wrong)).body.description).toBe(
      'timespan ≠ granularity × points',
    );
  });

  it('chooses an archive policy by the longest matching rule', async () => {
    for (const [name, metric_pattern] of [
      ['all', 'disk.*'],
      ['io', 'disk.io.*'],
    ])
      await created('admin', '/archive_policy_rule', {
        name,
        metric_pattern,
        archive_policy_name: name === 'io' ? 'cookies' : 'low',
      });
    const of = async (name: string) =>
      (await created('member', '/metric', { name, unit: 'B/s' })).archive_policy_name;
    expect(await of('disk.io.rate')).toBe('cookies');
    expect(await of('disk.size')).toBe('low');
    expect((await cloud.call('member', 'POST', '/metric', { name: 'x' })).body.description).toBe(
      'No archive policy name specified and no archive policy rule found matching the metric name x',
    );
    const used = await cloud.call('admin', 'DELETE', '/archive_policy/cookies');
    expect(used).toMatchObject({ status: 400 });
  });

  it('merges late, unordered and duplicate measures into one series', async () => {
    const path = `/metric/${await newMetric()}/measures`;
    expect(await post(path, [{ timestamp: '2015-03-06T14:34:12', value: 12 }])).toBe(202);
    expect(await post(path, [{ timestamp: 1425652437.0, value: '43.1' }])).toBe(202);
    const later = [
      { timestamp: '2015-03-06T14:35:15', value: 11 },
      { timestamp: '2015-03-06T15:35:12+01:00', value: 9 },
      { timestamp: '2015-03-06T14:34:15', value: 16 },
    ];
    for (let twice = 0; twice < 2; twice++) expect(await post(path, later)).toBe(202);
    expect(await cloud.get('reader', path)).toEqual([
      ['2015-03-06T14:33:57+00:00', 1, 43.1],
      ['2015-03-06T14:34:12+00:00', 1, 12],
      ['2015-03-06T14:34:15+00:00', 1, 16],
      ['2015-03-06T14:35:12+00:00', 1, 9],
      ['2015-03-06T14:35:15+00:00', 1, 11],
    ]);
    expect(
      await cloud.get('reader', `${path}?granularity=1&resample=60&start=2015-03-06T14:34`),
    ).toEqual([
      ['2015-03-06T14:34:00+00:00', 60, 14],
      ['2015-03-06T14:35:00+00:00', 60, 10],
    ]);
    expect(await cloud.get('reader', `${path}?aggregation=std`)).toEqual([]);
    const refused = async (measure: object) =>
      (await cloud.call('member', 'POST', path, [measure])).body;
    expect((await refused({ timestamp: '1915-03-06T14:33:57', value: 1 })).description).toEqual({
      cause: 'Invalid input',
      reason: 'Timestamp must be after Epoch',
      detail: [],
    });
    expect((await refused({ timestamp: '2015-13-06', value: 1 })).code).toBe(400);
    expect((await refused({ timestamp: 'now', value: 'foobar' })).code).toBe(400);
    expect((await cloud.call('member', 'GET', `${path}?aggregation=wtf`)).status).toBe(404);
    expect((await cloud.call('member', 'GET', `${path}?resample=60`)).status).toBe(400);
  });

  it('returns as many points as the archive policy has, counted back from the newest', async () => {
    const name = `few-${engine}`;
    const policy = {
      name,
      definition: [{ granularity: 60, points: 3 }],
      aggregation_methods: ['*'],
    };
    await created('admin', '/archive_policy', policy);
    const path = `/metric/${await newMetric(name)}/measures`;
    const counter = [0, 60, 150, 300, 500].flatMap((value, at) => [
      { timestamp: 1_400_000_040 + at * 60, value },
      { timestamp: 1_400_000_070 + at * 60, value: value + 10 },
    ]);
    await post(path, counter);
    const values = async (method: string) =>
      (await cloud.get('reader', `${path}?aggregation=${method}`)).map((row: unknown[]) => row[2]);
    expect(await values('max')).toEqual([160, 310, 510]);
    expect(await values('rate:sum')).toEqual([90, 150, 200]);
    expect(await values('50pct')).toEqual([155, 305, 505]);
    expect(await values('count')).toEqual([2, 2, 2]);
  });

  it('returns a future measure without hiding or deleting others', async () => {
    const path = `/metric/${await newMetric('minutes')}/measures`;
    const now = Math.floor(Date.now() / 1_000);
    for (const [value, timestamp] of [now - 7_200, now + 365 * 86_400, now - 60].entries())
      expect(await post(path, [{ timestamp, value }])).toBe(202);
    expect((await cloud.get('reader', path)).map((row: unknown[]) => row[2])).toEqual([0, 2, 1]);
  });

  it('rejects ambiguous input, and names it', async () => {
    const measures = `/metric/${await newMetric()}/measures`;
    const attributes = { size: { type: 'number', max_length: 5 } };
    for (const [method, path, body, why] of [
      ['POST', measures, [{ timestamp: Date.now(), value: 1 }], 'seconds since 1970'],
      ['POST', measures, [{ timestamp: 1, value: ' ' }], 'measures value'],
      ['GET', '/resource/generic?history=ture', undefined, 'history'],
      ['GET', '/metric?status=deleted', undefined, 'status'],
      ['POST', '/resource/generic', { id: 'late', ended_at: 1e18 }, 'ended_at'],
      ['POST', '/resource_type', { name: 'sized', attributes }, 'max_length'],
      ['DELETE', '/resource/generic', { or: [{}, { '=': { id: 'x' } }] }, 'can not be empty'],
    ] as const) {
      const answer = await cloud.call('admin', method, path, body);
      expect([answer.status, JSON.stringify(answer.body)]).toEqual([
        400,
        expect.stringContaining(why),
      ]);
    }
    const readings = new Readings(cloud.core, new Policy(meteringRules));
    const search = (query: unknown, resourceType = 'instance') =>
      readings.checkSearch({ resourceType, query });
    await expect(search({ '=': { servergroup: 'a' } })).rejects.toThrow(
      withCode('invalid', 'no servergroup'),
    );
    await search({ '=': { server_group: 'a' } });
    await search({ '=': { any: 'a' } }, 'later');
  });

  it('stores resources with the attributes of their type, and their history', async () => {
    const instance = {
      id: server.toUpperCase(),
      project_id: projects.one,
      display_name: 'web',
      host: 'h1',
      flavor_id: '1',
      flavor_name: 'tiny',
      launched_at: '2020-01-01T00:00:00',
      metrics: { cpu: { archive_policy_name: 'minutes', unit: 'ns' } },
    };
    const made = await created('member', '/resource/instance', instance);
    expect(made).toMatchObject({
      id: server,
      type: 'instance',
      display_name: 'web',
      server_group: null,
      ended_at: null,
      launched_at: '2020-01-01T00:00:00+00:00',
      original_resource_id: server.toUpperCase(),
      creator: `user-member:${projects.one}`,
    });
    expect((await cloud.call('member', 'POST', '/resource/instance', instance)).status).toBe(409);
    const lacking = await cloud.call('member', 'POST', '/resource/instance', { id: disk });
    expect(lacking.body.description).toMatchObject({
      cause: 'Invalid input',
      detail: ['flavor_id'],
      reason: "required key not provided @ data['flavor_id']",
    });
    const path = `/resource/instance/${server}`;
    expect((await cloud.call('member', 'PATCH', path, { host: 'h2' })).body.host).toBe('h2');
    expect((await cloud.call('member', 'PATCH', path, { host: 'h2' })).status).toBe(200);
    const history = await cloud.get('member', `${path}/history`);
    expect(history.map(({ host }: { host: string }) => host)).toEqual(['h1', 'h2']);
    expect(history[0].revision_end).toBe(history[1].revision_start);
    expect((await cloud.get('member', path)).metrics.cpu).toBe(made.metrics.cpu);
    expect(Object.keys((await cloud.get('member', '/resource/generic'))[0])).not.toContain('host');
  });

  it('searches resources by attribute, with JSON filters and filter expressions', async () => {
    for (const [at, id] of ['a', 'b', 'c'].entries())
      await created('member', '/resource/volume', {
        id,
        project_id: projects.one,
        display_name: `disk ${id}`,
        ...(id === 'c' ? {} : { volume_type: 'fast', instance_id: server }),
        started_at: `201${at}-01-01`,
      });
    const names = (found: { original_resource_id: string }[]) =>
      found.map(({ original_resource_id }) => original_resource_id);
    const search = async (filter: unknown, query = '') => {
      const answer = await cloud.call('member', 'POST', `/search/resource/volume?${query}`, filter);
      expect(answer, JSON.stringify(answer.body)).toMatchObject({ status: 200 });
      return names(answer.body);
    };
    const sorted = 'sort=started_at:desc';
    expect(await search({}, sorted)).toEqual(['c', 'b', 'a']);
    expect(await search({ '=': { volume_type: 'fast' } }, sorted)).toEqual(['b', 'a']);
    expect(await search({ not: { '=': { volume_type: 'fast' } } })).toEqual(['c']);
    expect(
      await search({
        and: [{ '=': { instance_id: server } }, { '>': { started_at: '2010-06-01' } }],
      }),
    ).toEqual(['b']);
    expect(await search({ in: { id: ['a', 'c'] } }, 'sort=display_name')).toEqual(['a', 'c']);
    expect(await search({ like: { display_name: '%B' } })).toEqual(['b']);
    const text = encodeURIComponent(
      'display_name in ["disk a", "disk c"] and not (volume_type = fast)',
    );
    expect(await search(undefined, `filter=${text}`)).toEqual(['c']);
    expect(
      (await cloud.call('member', 'POST', '/search/resource/volume', { '=': { nothing: 1 } }))
        .status,
    ).toBe(400);

    const first = await cloud.call(
      'member',
      'GET',
      '/resource/volume?limit=2&sort=display_name:desc',
    );
    expect(names(first.body)).toEqual(['c', 'b']);
    const next = /<[^>]*\/v1([^>]+)>; rel="next"/.exec(first.headers.get('link') ?? '')?.[1] ?? '';
    expect(names(await cloud.get('member', next))).toEqual(['a']);

    const gone = await cloud.call('member', 'DELETE', '/resource/volume', {
      '=': { volume_type: 'fast' },
    });
    expect(gone.body).toEqual({ deleted: 2 });
    expect((await cloud.call('member', 'DELETE', '/resource/volume')).status).toBe(400);
  });

  it('aggregates across metrics', async () => {
    const [one, two] = [await newMetric('minutes'), await newMetric('minutes')];
    const at = (second: number, value: number) => ({ timestamp: 1_425_652_440 + second, value });
    const batch = { [one]: [at(0, 1), at(60, 2), at(120, 3)], [two]: [at(0, 10), at(60, 20)] };
    expect(await post('/batch/metrics/measures', batch)).toBe(202);
    const ask = async (operations: unknown, query = '') => {
      const { body } = await cloud.call('member', 'POST', `/aggregates?${query}`, { operations });
      return body.measures ?? body;
    };
    const values = (rows: unknown[][]) => rows.map((row) => row[2]);
    const both = `(metric (${one} mean) (${two} mean))`;
    expect(values((await ask(`(aggregate sum ${both})`)).aggregated)).toEqual([11, 22, 3]);
    expect(values((await ask(`(* 2 (aggregate max ${both}))`)).aggregated)).toEqual([20, 40, 6]);
    expect(
      values(
        (await ask(['+', ['metric', one, 'mean'], ['metric', two, 'mean']], 'fill=0')).aggregated,
      ),
    ).toEqual([11, 22, 3]);
    const single = await ask(`(negative (metric ${one} mean))`);
    expect(values(single[one].mean)).toEqual([-1, -2, -3]);
    expect(values((await ask(`(rolling mean 2 (metric ${one} mean))`))[one].mean)).toEqual([
      1.5, 2.5,
    ]);
    expect(values((await ask(`(rateofchange (metric ${one} mean))`))[one].mean)).toEqual([1, 1]);
    expect((await ask('(nothing (metric x mean))')).code).toBe(400);
    const old = `/aggregation/metric?metric=${one}&metric=${two}&aggregation=mean`;
    expect(values(await cloud.get('member', old))).toEqual([5.5, 11]);
    const longer = `${old}&stop=2015-03-06T14:40`;
    expect((await cloud.call('member', 'GET', longer)).body.description).toMatchObject({
      cause: "Metrics can't being aggregated",
      reason: expect.stringContaining('overlap'),
    });
    expect(values(await cloud.get('member', `${longer}&needed_overlap=50`))).toEqual([5.5, 11, 3]);
  });

  it('groups resources and aggregates their metrics by name', async () => {
    for (const [id, host] of [
      ['s1', 'left'],
      ['s2', 'left'],
      ['s3', 'right'],
    ])
      await created('member', '/resource/instance', {
        id,
        host,
        display_name: id,
        flavor_id: '1',
        flavor_name: 'f',
        metrics: { load: { archive_policy_name: 'minutes' } },
      });
    const measures = [{ timestamp: 1_425_652_440, value: 4 }];
    const named = { s1: { load: measures }, s2: { load: measures }, s3: { load: measures } };
    expect(await post('/batch/resources/metrics/measures', named)).toBe(202);
    const body = {
      operations: '(aggregate sum (metric load mean))',
      search: 'host != null',
      resource_type: 'instance',
    };
    const groups = await cloud.call('member', 'POST', '/aggregates?groupby=host', body);
    const row = (value: number) => [['2015-03-06T14:34:00+00:00', 60, value]];
    expect(groups.body).toEqual([
      { group: { host: 'left' }, measures: { measures: { aggregated: row(8) } } },
      { group: { host: 'right' }, measures: { measures: { aggregated: row(4) } } },
    ]);
    const more = { s1: { fresh: { measures, archive_policy_name: 'minutes', unit: 'B' } } };
    expect(await post('/batch/resources/metrics/measures', more)).toBe(400);
    const creating = '/batch/resources/metrics/measures?create_metrics=true';
    expect(await post(creating, more)).toBe(202);
    // Ceilometer creates the resources that the error lists, and resends its measures.
    const elsewhere = await cloud.call('member', 'POST', creating, { [missing]: { x: measures } });
    expect(elsewhere.body.description).toEqual({
      cause: 'Unknown resources',
      detail: [{ resource_id: missing, original_resource_id: missing }],
    });
  });

  it("hides other projects' data, and lets readers change nothing", async () => {
    const id = await newMetric();
    const path = `/metric/${id}`;
    const measures = [{ timestamp: 1, value: 1 }];
    for (const [method, at, body] of [
      ['GET', path, undefined],
      ['GET', `${path}/measures`, undefined],
      ['POST', `${path}/measures`, measures],
      ['DELETE', path, undefined],
      ['GET', `/resource/instance/${server}`, undefined],
      ['PATCH', `/resource/instance/${server}`, { host: 'mine' }],
      ['DELETE', `/resource/generic/${server}`, undefined],
    ] as const)
      expect((await cloud.call('other', method, at, body)).status, `${method} ${at}`).toBe(404);
    expect(await post('/batch/metrics/measures', { [id]: measures }, 'other')).toBe(400);
    expect(await cloud.get('other', '/metric')).toEqual([]);
    expect(await cloud.get('other', '/resource/generic')).toEqual([]);
    expect(await post(`${path}/measures`, measures, 'reader')).toBe(403);
    expect(await post('/batch/metrics/measures', { [id]: measures }, 'reader')).toBe(403);
    const planted = { id: 'planted', project_id: projects.one };
    expect((await cloud.call('other', 'POST', '/resource/generic', planted)).status).toBe(403);
    const below = { name: 'x', archive_policy_name: 'low', resource_id: server };
    expect((await cloud.call('other', 'POST', '/metric', below)).status).toBe(404);
    expect((await cloud.get('colleague', '/metric')).length).toBeGreaterThan(0);
  });

  it('purges the measures of deleted metrics', async () => {
    const id = await newMetric();
    await post(`/metric/${id}/measures`, [{ timestamp: 1, value: 1 }]);
    expect(cloud.cluster.rows.get(`measure/${id}`)?.size).toBe(1);
    expect((await cloud.call('member', 'DELETE', `/metric/${id}`)).status).toBe(204);
    expect((await cloud.call('member', 'DELETE', `/metric/${id}`)).status).toBe(404);
    while (await purgeNextGroup(cloud.core));
    expect(cloud.cluster.rows.get(`measure/${id}`)?.size).toBe(0);
  });

  it('updates existing resources when their resource type changes', async () => {
    const attributes = {
      'a-colour': { type: 'string', required: false },
      size: { type: 'number' },
    };
    await created('admin', '/resource_type', { name: 'thing', attributes });
    await created('member', '/resource/thing', { id: 't', size: 3, 'a-colour': 'red' });
    const patch = (steps: unknown) =>
      cloud.call('admin', 'PATCH', '/resource_type/thing', steps, 'application/json-patch+json');
    const flag = { op: 'add', path: '/attributes/new', value: { type: 'bool', required: true } };
    expect((await patch([flag])).status).toBe(400);
    const filled = { ...flag, value: { ...flag.value, options: { fill: true } } };
    const red = { '=': { 'a-colour': 'red' } };
    expect((await cloud.call('member', 'POST', '/search/resource/thing', red)).body.length).toBe(1);
    expect((await patch([filled, { op: 'remove', path: '/attributes/a-colour' }])).status).toBe(
      200,
    );
    expect((await cloud.get('member', '/resource/thing'))[0]).toMatchObject({ size: 3, new: true });
    expect((await cloud.call('admin', 'DELETE', '/resource_type/thing')).status).toBe(400);
    expect((await cloud.get('member', '/resource_type/thing')).attributes.size.type).toBe('number');
  });
});
