/** The billing service. */
// @also postgresql
// @slow
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  createMetrics,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  systemRandom,
  threadPool,
} from '#common';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { type ApiServer, startApiServer } from '#core/api';
import type { NewEvent } from '#core/journal';
import { billingMigrations } from '#core/schemas/billing/migrations/index';
import type { State } from '#core/state';
import {
  endUsage,
  relabelUsage,
  setUsage,
  type UsageFacts,
  type UsageKind,
  usageMigrations,
} from '#core/usage';
import { engines, TestDatabase } from '../../core/state/testing/engines.ts';
import { budgetWatch } from './budgets.ts';
import type { BillingCaller } from './caller.ts';
import { BillingCore } from './core.ts';
import { invalidPriceBooks } from './invalid-price-books.ts';
import { Bill } from './money/charge.ts';
import { decimalOf, Sum } from './money/exact.ts';
import { parsePriceBook } from './money/price-book.ts';
import { reportBudget, reportedCharges } from './report.ts';
import { billingService } from './service.ts';

const at = (text: string) => Date.parse(`${text}Z`) * 1_000;
const [one, two] = ['1'.repeat(32), '2'.repeat(32)];

const book = (validFrom: string, price: string) => `
currency: EUR
valid_from: ${validFrom}
lines:
  - { name: Processors, kind: server, when: { state: running }, unit: vCPU, quantity: vcpus, price: ${price}, per: hour }
  - { name: Memory, kind: server, when: { state: [running, paused] }, unit: GiB, quantity: memory_mib / 1024, price: 0.005, per: hour }
  - { name: Disks, kind: volume, unit: GiB, quantity: size_gib, price: 0.10, per: month }
  - { name: Addresses, kind: floating-ip, price: 0.01, per: hour, monthly_cap: 3 }
`;

describe('money', () => {
  it('is exact, and rounded once', () => {
    const sum = new Sum();
    for (let third = 0; third < 3; third++) sum.add(1n, 3n);
    sum.add(5n, 1_000n);
    expect([sum.text(0), sum.text(2), sum.text(3)]).toEqual(['1', '1.01', '1.005']);
    sum.add(-2_010n, 1_000n);
    expect(sum.text(2)).toBe('-1.01');
    expect(decimalOf('0.0125')).toEqual({ units: 125n, scale: 10_000n });
    expect(decimalOf('1e3')).toBeUndefined();
  });

  it('agrees with an oracle over a random month, to the last unit', () => {
    const seed = 2_026;
    const random = seededRandom(seed);
    const prices = [
      parsePriceBook(book('2026-01-01', '0.013')),
      parsePriceBook(book('2026-03-11', '0.017')),
    ];
    const month = { fromUs: at('2026-03-01T00:00:00'), toUs: at('2026-04-01T00:00:00') };
    const change = at('2026-03-11T00:00:00');
    const bill = new Bill(prices, month);
    // In units of 10^-3 × µs × vCPU, which needs no fractions.
    let expected = 0n;
    for (let server = 0; server < 2_000; server++) {
      const vcpus = 1 + random.below(16);
      const fromUs =
        month.fromUs -
        86_400_000_000 +
        random.below(32 * 86_400) * 1_000_000 +
        random.below(1_000_000);
      const toUs =
        random.below(5) === 0 ? undefined : fromUs + random.below(20 * 86_400) * 1_000_000;
      const state = random.below(4) === 0 ? 'stopped' : 'running';
      const facts = { vcpus, memory_mib: 0, state };
      bill.add({ kind: 'server', resourceId: `s${server}`, projectId: one, facts, fromUs, toUs });
      const within = (from: number, to: number) =>
        BigInt(Math.max(0, Math.min(toUs ?? to, to) - Math.max(fromUs, from)));
      if (state === 'running')
        expected +=
          BigInt(vcpus) * (within(month.fromUs, change) * 13n + within(change, month.toUs) * 17n);
    }
    const total = new Sum();
    for (const { amount } of bill.done()) total.addAll(amount);
    const oracle = new Sum();
    oracle.add(expected, 1_000n * 3_600_000_000n);
    expect(total.text(12), `seed ${seed}`).toBe(oracle.text(12));
  });

  it('applies tiers, a free amount and a tax rate per line', () => {
    const month = { fromUs: at('2026-04-01T00:00:00'), toUs: at('2026-05-01T00:00:00') };
    const costOf = (more: string, gib: number) => {
      const line = `{ name: D, kind: volume, quantity: size_gib, price: 0.10, per: month, ${more} }`;
      const text = `currency: EUR\nvalid_from: 2026-01-01\nlines: [${line}]`;
      const bill = new Bill([parsePriceBook(text)], month);
      // Two resources that share the tiers.
      for (const resourceId of ['a', 'b'])
        bill.add({
          kind: 'volume',
          resourceId,
          projectId: one,
          facts: { size_gib: gib / 2 },
          fromUs: 0,
          toUs: undefined,
        });
      return bill.done()[0]?.amount.text(3);
    };
    const tiers = 'tiers: [{ above: 100, price: 0.08 }, { above: 1000, price: 0.05 }]';
    expect([50, 100, 300, 2_000].map((gib) => costOf(tiers, gib))).toEqual([
      ...['5.000', '10.000', '26.000', '132.000'],
    ]);
    expect([10, 100].map((gib) => costOf(`free: 20, ${tiers}`, gib))).toEqual(['0.000', '8.000']);
    expect(() => costOf('free: 100, tiers: [{ above: 50, price: 1 }]', 1)).toThrow(
      withCode('invalid', 'must begin'),
    );
    expect(() => costOf('free: 1, monthly_cap: 3', 1)).toThrow(withCode('invalid', 'monthly_cap'));
  });

  it('charges counters by amount, on the day on which they were counted', () => {
    const text = (day: string, price: string, more = '') =>
      `currency: EUR\nvalid_from: ${day}\nlines: [{ name: Out, kind: network-traffic, unit: GB, quantity: outgoing_bytes / 1000000000, price: ${price} ${more} }]`;
    const month = { fromUs: at('2026-04-01T00:00:00'), toUs: at('2026-05-01T00:00:00') };
    const cost = (books: readonly string[], period = month) => {
      const bill = new Bill(books.map(parsePriceBook), period);
      for (const day of ['2026-03-31', '2026-04-02', '2026-04-20'])
        bill.add({
          kind: 'network-traffic',
          resourceId: 'r',
          projectId: one,
          fromUs: at(`${day}T00:00:00`),
          toUs: at(`${day}T20:00:00`),
          facts: { outgoing_bytes: 50_000_000_000 },
        });
      return bill.done().map(({ amount, quantity }) => [quantity.text(0), amount.text(2)]);
    };
    expect(cost([text('2026-01-01', '0.10')])).toEqual([['100', '10.00']]);
    expect(cost([text('2026-01-01', '0.10'), text('2026-04-10', '0.20')])).toEqual([
      ['50', '5.00'],
      ['50', '10.00'],
    ]);
    expect(cost([text('2026-01-01', '0.10', ', free: 80')])).toEqual([['100', '2.00']]);
    // A report that ends within a day gets a proportional share of that day.
    const part = { ...month, toUs: at('2026-04-02T05:00:00') };
    expect(cost([text('2026-01-01', '0.10')], part)).toEqual([['13', '1.25']]);
    expect(() => cost([text('2026-01-01', '1', ', per: hour')])).toThrow(
      withCode('invalid', 'counted'),
    );
    expect(() => parsePriceBook(book('2026-01-01', '1').replace(', per: month', ''))).toThrow(
      withCode('invalid', 'per'),
    );
  });

  it('rejects ambiguous or malformed price books', () => {
    const wrong = (text: string) => () => parsePriceBook(text);
    expect(wrong('a: [')).toThrow(withCode('invalid', 'not valid YAML'));
    expect(wrong(book('2026-01-01', '-1'))).toThrow(withCode('invalid', 'price book is invalid'));
    expect(wrong(book('2026-01-01', '1,5'))).toThrow(withCode('invalid'));
    expect(wrong(book('2026-02-31', '1').replace('name: Memory', 'name: Disks'))).toThrow(
      withCode('invalid'),
    );
  });

  it('accepts the example price book', () => {
    const page = fs.readFileSync(
      join(import.meta.dirname, '../../docs/operator/billing.md'),
      'utf8',
    );
    const text = /```yaml.*\n([\s\S]*?)```/.exec(page)?.[1] ?? '';
    const first = { ...parsePriceBook(text), validFromUs: 0 };
    expect(first.lines.length).toBeGreaterThan(5);
    // Stopped servers are charged for their disks, but not their vCPUs.
    const bill = new Bill([first], { fromUs: 0, toUs: 3_600_000_000 });
    const facts = { vcpus: 4, memory_mib: 8_192, disk_gib: 20, state: 'stopped' };
    bill.add({
      kind: 'server',
      resourceId: 's',
      projectId: one,
      facts,
      fromUs: 0,
      toUs: undefined,
    });
    expect(bill.done().map(({ line }) => line.name)).toEqual(['Server disks']);
  });
});

describe.each(engines)('the billing service on %s', (engine) => {
  let database: TestDatabase;
  let state: State;
  let server: ApiServer;
  let nowUs: number;
  let core: BillingCore;
  let told: NewEvent[];
  const names = new Map<string, string>();
  beforeEach(async () => {
    told = [];
    database = new TestDatabase(engine);
    state = await database.open([usageMigrations, billingMigrations]);
    nowUs = at('2026-04-10T00:00:00');
    const clock = {
      ...systemClock,
      nowUs: () => nowUs,
      monotonicMs: () => systemClock.monotonicMs(),
    };
    core = new BillingCore({
      state,
      events: { emit: async (_, event) => void told.push(event) },
      pool: threadPool,
      serverNames: async () => names,
      random: systemRandom,
      clock: Object.assign(Object.create(systemClock), clock),
      log: silentLogger,
      observers: noObservers,
    });
    const service = billingService(core, async (token) => people[token]);
    server = await startApiServer({
      services: { '': service },
      host: '127.0.0.1',
      port: 0,
      metrics: createMetrics(),
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
    });
  });
  afterEach(async () => {
    await server.close();
    await database.remove();
  });

  const caller = (projectId: string, ...roles: string[]): BillingCaller => ({
    userId: 'u',
    projectId,
    credentials: { roles, user_id: 'u', project_id: projectId },
  });
  const people: Readonly<Record<string, BillingCaller>> = {
    admin: caller('a', 'admin', 'member', 'reader'),
    member: caller(one, 'member', 'reader'),
    other: caller(two, 'member', 'reader'),
  };
  const call = async (token: string, method: string, path: string, body?: unknown) => {
    const response = await fetch(`${server.url}${path}`, {
      method,
      headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json' },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    const isJson = response.headers.get('content-type')?.includes('json') === true;
    return { status: response.status, text, body: isJson ? JSON.parse(text) : undefined };
  };
  const use = (
    kind: UsageKind,
    id: string,
    facts: UsageFacts,
    from: string,
    to?: string,
    projectId = one,
  ) =>
    state.transaction(async (tx) => {
      await setUsage(tx, { kind, id, projectId }, facts, at(from));
      if (to !== undefined) await endUsage(tx, { kind, id }, at(to));
    });

  it('shows each server in a report and on an invoice, which keeps the names', async () => {
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-01-01', '0.5') });
    const [from, to] = ['2026-03-01T00:00:00', '2026-03-01T10:00:00'];
    const running = (vcpus: number) => ({ vcpus, memory_mib: 1024, state: 'running' });
    await use('server', 'small', running(1), from, to);
    await use('server', 'large', running(4), from, to);
    await use('server', 'foreign', running(1), from, to, two);
    names.set('large', '<db>');
    const report = `/v2/summary?groupby=id&response_format=object&begin=${from}`;
    expect((await call('member', 'GET', report)).body.results).toMatchObject([
      { id: 'large', server_name: '<db>', rate: 20.05 },
      { id: 'small', server_name: null, rate: 5.05 },
    ]);

    await call('admin', 'POST', '/v1/invoices', { project_id: one, month: '2026-03' });
    await call('admin', 'POST', '/v1/invoices/1/correct', {});
    names.clear();
    const serversOn = async (number: number) =>
      (await call('member', 'GET', `/v1/invoices/${number}/html`)).text
        .split('Net amount')[1]
        ?.match(/(?<=>)[^<\n]+/g);
    expect(await serversOn(1)).toEqual(['&lt;db&gt; (large)', '20.05 EUR', 'small', '5.05 EUR']);
    expect(await serversOn(2)).toContain('-20.05 EUR');
  });

  it('a scheduled price book can be corrected and withdrawn', async () => {
    const books = '/v1/price_books';
    const put = async (version: number, day: string, who = 'admin') =>
      (await call(who, 'PUT', `${books}/${version}`, { text: book(day, '2') })).status;
    for (const day of ['2026-01-01', '2026-05-01', '2026-07-01'])
      await call('admin', 'POST', books, {
        text: book(day, '1').replace('EUR', day < '2026-02' ? 'EUR' : 'USD'),
      });
    await use('volume', 'v', { size_gib: 10 }, '2026-02-01T00:00:00', undefined, two);
    const wanted = { project_id: one, month: '2026-03' };
    expect((await call('admin', 'POST', '/v1/invoices', wanted)).body.invoice.currency).toBe('EUR');
    expect([
      await put(1, '2026-04-30'),
      await put(2, '2026-02-01'),
      await put(2, '2026-07-01'),
      await put(3, '2026-08-01', 'member'),
      await put(3, '2026-08-01'),
      (await call('admin', 'DELETE', `${books}/1`)).status,
      (await call('admin', 'DELETE', `${books}/3`)).status,
    ]).toEqual([409, 409, 409, 403, 200, 409, 204]);
    nowUs = at('2026-06-01T00:00:00');
    const query =
      'begin=2026-04-01T00:00:00&groupby=currency&end=2026-06-01T00:00:00&response_format=object';
    expect((await call('admin', 'GET', `/v2/summary?${query}`)).body.results).toMatchObject([
      { currency: 'EUR', rate: 1 },
      { currency: 'USD', rate: 1 },
    ]);
    const { verification } = (await call('member', 'GET', '/v1/invoices/1/verify')).body;
    expect(verification.matches).toBe(true);
  });

  it('a price in force can be corrected until an invoice uses it', async () => {
    const books = '/v1/price_books';
    const put = async (version: number, day: string, price: string) =>
      (await call('admin', 'PUT', `${books}/${version}`, { text: book(day, price) })).status;
    for (const day of ['2026-01-01', '2026-04-15', '2026-06-01'])
      await call('admin', 'POST', books, { text: book(day, '500') });
    const running = { vcpus: 1, memory_mib: 0, state: 'running' };
    await use('server', 's', running, '2026-04-01T00:00:00', '2026-04-01T02:00:00');
    nowUs = at('2026-06-10T00:00:00');
    expect(await put(1, '2026-01-01', '5')).toBe(200);
    const invoice = () =>
      call('admin', 'POST', '/v1/invoices', { project_id: one, month: '2026-04' });
    const costs = core.costs.bind(core);
    vi.spyOn(core, 'costs').mockImplementationOnce((query) =>
      costs(query).finally(() => put(1, '2026-01-01', '6')),
    );
    expect((await invoice()).status).toBe(409);
    expect((await invoice()).body.invoice.total).toBe('12.00');
    expect([
      await put(1, '2026-01-01', '7'),
      await put(2, '2026-04-15', '7'),
      await put(3, '2026-04-20', '7'),
      await put(3, '2026-06-01', '7'),
    ]).toEqual([409, 409, 409, 200]);
    const listed = (await call('member', 'GET', books)).body.price_books;
    expect(listed).toMatchObject([true, true, false].map((is_invoiced) => ({ is_invoiced })));
  });

  it("reports each project's costs in CloudKitty's format", async () => {
    const running = { vcpus: 2, memory_mib: 2_048, state: 'running' };
    await use('server', 's', running, '2026-03-01T00:00:00', '2026-03-01T10:00:00');
    await use('volume', 'v', { size_gib: 10 }, '2026-02-01T00:00:00', undefined, two);
    const march = 'begin=2026-03-01T00:00:00&end=2026-04-01T00:00:00';
    expect((await call('member', 'GET', `/v1/report/total?${march}`)).body).toBe('0.00000');
    expect((await call('member', 'POST', '/v1/price_books', { text: '' })).status).toBe(403);
    const first = await call('admin', 'POST', '/v1/price_books', {
      text: book('2026-01-01', '0.01'),
    });
    expect(first.status).toBe(201);
    expect(
      (await call('admin', 'POST', '/v1/price_books', { text: book('2026-04-01', '9') })).status,
    ).toBe(409);

    expect((await call('member', 'GET', `/v1/report/total?${march}`)).body).toBe('0.30000');
    const all = await call(
      'admin',
      'GET',
      `/v1/report/summary?${march}&all_tenants=true&groupby=tenant_id,res_type`,
    );
    expect(all.body.summary).toMatchObject([
      { tenant_id: one, res_type: 'server', rate: '0.30000', begin: '2026-03-01T00:00:00' },
      { tenant_id: two, res_type: 'volume', rate: '1.00000' },
    ]);
    for (const query of [`tenant_id=${two}`, 'all_tenants=true'])
      expect((await call('member', 'GET', `/v1/report/summary?${query}`)).status).toBe(403);
    const newer = await call(
      'member',
      'GET',
      `/v2/summary?${march}&groupby=type&filters=project_id:${two}`,
    );
    expect(newer.body).toMatchObject({
      total: 1,
      columns: ['begin', 'end', 'qty', 'rate', 'type'],
    });
    expect(newer.body.results[0].slice(3)).toEqual([0.3, 'server']);
    expect((await call('admin', 'GET', `/v1/report/tenants?${march}`)).body).toEqual([one, two]);
  });

  it('prices a large report in a thread, to the same sum, and refuses one past its budget', async () => {
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-01-01', '0.01') });
    const running = { vcpus: 2, memory_mib: 2_048, state: 'running' };
    await state.transaction(async (tx) => {
      for (let id = 0; id < 1_000; id++)
        await setUsage(
          tx,
          { kind: 'server', id: `${id}`, projectId: one },
          running,
          at('2026-04-09T14:00:00'),
        );
    });
    const run = vi.spyOn(threadPool, 'run');
    onTestFinished(() => run.mockRestore());
    const total = await call('member', 'GET', '/v1/report/total?begin=0001-01-01T00:00:00Z');
    expect([total.body, run.mock.calls.length]).toEqual(['300.00000', 1]);
    const request = { caller: people.member, may: () => false };
    const budget = reportBudget(request);
    budget.charge(budget.valuesLeft - 5_000);
    await expect(
      reportedCharges(core, request, { projectId: one, fromUs: 0, toUs: nowUs }, budget),
    ).rejects.toThrow(
      withCode('limit-exceeded', 'The report exceeds the limit of 5,000,000 values'),
    );
  });

  it('groups costs by label, including shared tiers and deleted resources', async () => {
    const march = 'begin=2026-03-01T00:00:00&end=2026-04-01T00:00:00';
    const text = book('2026-01-01', '0.01').replace(
      'lines:',
      'lines:\n  - { name: Snapshots, kind: snapshot, price: 1, per: hour, free: 2 }',
    );
    expect((await call('admin', 'POST', '/v1/price_books', { text })).status).toBe(201);
    const label = (id: string, labels: Record<string, string>, kind: UsageKind = 'snapshot') =>
      state.transaction((tx) => relabelUsage(tx, { kind, id, projectId: one }, labels));
    // Eight hours, of which two cost nothing: three quarters of each.
    for (const [id, hours] of [
      ...[
        ['a', 4],
        ['b', 2],
        ['c', 2],
      ],
    ] as const)
      await use('snapshot', id, {}, '2026-03-01T00:00:00', `2026-03-01T0${hours}:00:00`);
    await label('a', { team: 'red', old: 'yes' });
    await label('a', { team: 'blue' });
    await label('b', { team: 'red' });
    await label('b', { team: 'red' }, 'volume');
    const by = async (groupby: string) => {
      const answer = await call('member', 'GET', `/v2/summary?${march}&groupby=${groupby}`);
      expect(answer.status, JSON.stringify(answer.body)).toBe(200);
      return answer.body.results.map((row: unknown[]) => row.slice(3));
    };
    expect(await by('label:team')).toEqual([
      [1.5, null],
      [3, 'blue'],
      [1.5, 'red'],
    ]);
    expect(await by('type')).toEqual([[6, 'snapshot']]);
    expect((await call('member', 'GET', '/v1/labels')).body).toEqual({ labels: ['team'] });
    expect((await call('other', 'GET', '/v1/labels')).body).toEqual({ labels: [] });
    const both = `/v2/summary?${march}&groupby=label:team,label:old`;
    expect((await call('member', 'GET', both)).status).toBe(400);
  });

  it('applies each report filter, or rejects it by name', async () => {
    const text = book('2026-01-01', '1, free: 10');
    expect((await call('admin', 'POST', '/v1/price_books', { text })).status).toBe(201);
    const hours = ['2026-04-01T00:00:00', '2026-04-01T10:00:00'] as const;
    await use('server', 'a', { vcpus: 1, flavor: 'small', state: 'running' }, ...hours);
    await use('server', 'b', { vcpus: 3, flavor: 'large', state: 'running' }, ...hours);
    await use('server', 'c', { vcpus: 2, flavor: 'large', state: 'running' }, ...hours, two);
    // The first project's 40 hours cost 30: its servers share the free ones.
    for (const [filters, rates] of [
      ['id:a', [7.5]],
      ['id:never', []],
      ['id:a,id:c', [17.5]],
      ['flavor:large', [32.5]],
      [`flavor:large,project_id:${two}`, [10]],
      [`project_id:${one},project_id:${two},type:server`, [40]],
    ] as const) {
      const { body } = await call('admin', 'GET', `/v2/summary?filters=${filters}`);
      expect([filters, body.results.map((row: number[]) => row[3])]).toEqual([filters, rates]);
    }
    expect((await call('member', 'GET', '/v2/dataframes?filters=id:c')).body.total).toBe(0);
    const scopes = await call('admin', 'GET', `/v2/scope?scope_id=${two}`);
    expect(scopes.body.results).toMatchObject([{ scope_id: two }]);
    for (const [path, why] of [
      ['/v2/summary?filters=user_id:u', 'user_id'],
      ['/v2/dataframes?filters=server', 'NAME:VALUE'],
      ['/v2/summary?tenant_id=x', 'tenant_id'],
      ['/v2/summary?response_format=csv', 'response_format'],
      ['/v2/summary?begin=2026-02-30', 'begin'],
      ['/v1/report/summary?groupby=project_id', 'project_id'],
      ['/v1/report/total?all_tenants=all', 'all_tenants'],
      ['/v1/invoices?month=2026-03', 'month'],
    ] as const)
      expect(await call('admin', 'GET', path)).toMatchObject({
        status: 400,
        text: expect.stringContaining(why),
      });
    const resources = [{ kind: 'server', facts: { vcpu: 2 } }];
    expect((await call('member', 'POST', '/v1/estimates', { resources })).text).toContain(
      'no fact',
    );
  });

  it('charges by a stored price book that fails validation, and lists it while in force', async () => {
    const text = book('2026-01-01', '1').replace('size_gib', 'size');
    expect((await call('admin', 'POST', '/v1/price_books', { text })).status).toBe(400);
    const row = { version: 1, text, valid_from_us: at('2026-01-01T00:00:00'), created_at_us: 0 };
    await core.db.insertInto('billing_price_book').values(row).execute();
    await use('server', 's', { vcpus: 1, state: 'running' }, '2026-04-09T00:00:00');
    expect((await call('member', 'GET', '/v1/report/total')).body).toBe('24.00000');
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-04-11', '1') });
    const listed = () =>
      Readable.from(invalidPriceBooks(core, new AbortController().signal)).toArray();
    expect(await listed()).toMatchObject([
      { resource: 'Price book 1', cause: expect.stringContaining('"size"') },
    ]);
    nowUs = at('2026-04-11T00:00:00');
    expect(await listed()).toEqual([]);
  });

  it('estimates the cost of resources', async () => {
    const wanted = {
      resources: [
        { kind: 'server', facts: { vcpus: 2, memory_mib: 1_024, state: 'running' }, count: 2 },
        { kind: 'volume', facts: { size_gib: 10 } },
        { kind: 'floating-ip', facts: {} },
      ],
    };
    const estimate = () => call('member', 'POST', '/v1/estimates', wanted);
    expect((await estimate()).body).toEqual({ estimate: null });
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-04-09', '0.01') });
    // Per hour: servers 0.05, disk 1/720, address 0.01. Over 30 days the address is capped.
    const costs = { currency: 'EUR', hour: '0.06139', month: '40.00' };
    expect((await estimate()).body).toEqual({ estimate: costs });
    const desc = { vcpus: 3, state: 'running' };
    const resources = [{ service: 'server', desc, volume: 1 }];
    expect((await call('member', 'POST', '/v1/rating/quote', { resources })).body).toBe(0.03);
    const strange = { resources: [{ kind: 'moon', facts: {} }] };
    expect((await call('member', 'POST', '/v1/estimates', strange)).status).toBe(400);
  });

  it('applies taxes and credits, and renders HTML and PDF in any script', async () => {
    const text = book('2026-01-01', '0.01').replace(
      'lines:',
      'issuer: "Oblak <d. o. o.>"\ntax_name: DDV\ntax: 22\nlines:',
    );
    await call('admin', 'POST', '/v1/price_books', { text });
    await use('volume', 'v', { size_gib: 100 }, '2026-03-01T00:00:00');
    const name = 'شركة السحابة 株式会社クラウド';
    const customer = { name, address: 'Čopova 5', note: 'Hvala!' };
    const path = `/v1/customers/${one}`;
    expect((await call('member', 'PUT', path, customer)).status).toBe(403);
    expect((await call('admin', 'PUT', path, customer)).body.customer.tax_free).toBe(false);
    expect((await call('other', 'GET', path)).status).toBe(403);
    const credit = { project_id: one, name: 'Welcome', amount: 5, currency: 'EUR' };
    for (const valid_until of ['2026-03-15', '2026-03-01', '2027-01-01'])
      await call('admin', 'POST', '/v1/credits', { ...credit, valid_until });
    const wanted = { project_id: one, month: '2026-03' };
    const { invoice } = (await call('admin', 'POST', '/v1/invoices', wanted)).body;
    expect(invoice).toMatchObject({ total: '12.20', to_pay: '2.20' });
    const remaining = async () =>
      (await call('member', 'GET', '/v1/credits')).body.credits
        .map((row: { remaining: string }) => row.remaining)
        .sort();
    expect(await remaining()).toEqual(['0.00', '0.00', '5.00']);
    // The customer is renamed; the invoice must keep the old name.
    await call('admin', 'PUT', path, { name: 'New', tax_free: true });
    const csv = (await call('member', 'GET', '/v1/invoices/1/csv')).text;
    expect(csv.split('\r\n').map((row) => row.split(',').slice(3, 10).join())).toEqual([
      'line,kind,quantity,unit,price,amount,currency',
      'Disks,volume,100.000000,GiB month,0.1,10.00,EUR',
      'DDV 22 %,tax,,,,2.20,EUR',
      'Total,,,,,12.20,EUR',
      'Credit: Welcome,credit,,,,-5.00,EUR',
      'Credit: Welcome,credit,,,,-5.00,EUR',
      'To pay,,,,,2.20,EUR',
      '',
    ]);
    const page = (await call('member', 'GET', '/v1/invoices/1/html')).text;
    for (const part of [name, 'Oblak &lt;d. o. o.&gt;', 'Hvala!', '2.20 EUR'])
      expect(page).toContain(part);
    // Fonts are slow and independent of the database engine.
    if (engine === 'sqlite') {
      const pdf = (await call('member', 'GET', '/v1/invoices/1/pdf')).text;
      expect([pdf.slice(0, 5), pdf.includes('DejaVuSans')]).toEqual(['%PDF-', true]);
    }
    expect((await call('other', 'GET', '/v1/invoices/1/pdf')).status).toBe(404);
    const { verification } = (await call('member', 'GET', '/v1/invoices/1/verify')).body;
    expect(verification).toMatchObject({ matches: true, usage_matches: true });
    const note = await call('admin', 'POST', '/v1/invoices/1/correct');
    expect(note.body.invoice).toMatchObject({ total: '-12.20', to_pay: '-2.20' });
    expect(await remaining()).toEqual(['5.00', '5.00', '5.00']);
    const draft = await call('member', 'GET', '/v1/invoices/draft/2026-03?format=html');
    expect(draft.text).not.toContain('DDV');
  });

  it('warns once before a budget is spent', async () => {
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-01-01', '0.01') });
    await use('volume', 'v', { size_gib: 100 }, '2026-04-01T00:00:00');
    const made = await call('member', 'POST', '/v1/budgets', { name: 'Tests', amount: '6.00' });
    // Nine of thirty days have passed.
    const sums = { spent: '3.00', foreseen: '10.00', currency: 'EUR' };
    expect(made.body.budget).toMatchObject({ warn_at: [50, 80, 100], ...sums });
    const { id } = made.body.budget;
    const look = () => budgetWatch(core).step(new AbortController().signal);
    const news = () => told.splice(0).map(({ type, payload }) => [type, payload?.percent]);
    await look();
    expect(told[0]).toMatchObject({ projectId: one, resource: { type: 'budget', id } });
    expect(news()).toEqual([
      ['budget.spent', 50],
      ['budget.foreseen', 50],
    ]);
    nowUs = at('2026-04-20T00:00:00');
    await look();
    await look();
    expect(news()).toEqual([['budget.spent', 100]]);
    nowUs = at('2026-05-18T00:00:00');
    await look();
    expect(news().map(([type]) => type)).toEqual(['budget.spent', 'budget.foreseen']);
    expect((await call('other', 'GET', '/v1/budgets')).body.budgets).toEqual([]);
    for (const method of ['GET', 'DELETE'])
      expect((await call('other', method, `/v1/budgets/${id}`)).status).toBe(404);
    const wrong = { name: 'x', amount: 0 };
    expect((await call('member', 'PUT', `/v1/budgets/${id}`, wrong)).status).toBe(400);
    expect((await call('member', 'DELETE', `/v1/budgets/${id}`)).status).toBe(204);
    expect((await call('member', 'GET', '/v1/budgets')).body.budgets).toEqual([]);
  });

  it("compares each project's costs under another price book", async () => {
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-01-01', '0.01') });
    await use('volume', 'v', { size_gib: 100 }, '2026-03-01T00:00:00');
    await use('floating-ip', 'f', {}, '2026-03-01T00:00:00', undefined, two);
    const text = book('2030-01-01', '0.01').replace('price: 0.10', 'price: 0.25');
    const asked = { text, month: '2026-03' };
    const { what_if } = (await call('admin', 'POST', '/v1/price_books/what_if', asked)).body;
    expect(what_if).toEqual({
      month: '2026-03',
      currency: 'EUR',
      was: '13.00',
      would_be: '28.00',
      difference: '15.00',
      projects: [
        { project_id: one, was: '10.00', would_be: '25.00', difference: '15.00' },
        { project_id: two, was: '3.00', would_be: '3.00', difference: '0.00' },
      ],
    });
    expect((await call('member', 'POST', '/v1/price_books/what_if', asked)).status).toBe(403);
  });

  it('issues invoices that can be recomputed byte for byte while usage continues', async () => {
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-01-01', '0.01') });
    await use('volume', 'v', { size_gib: 10 }, '2026-03-16T12:00:00');
    await use('floating-ip', 'f', { network: 'n' }, '2026-03-01T00:00:00');
    const wanted = { project_id: one, month: '2026-03' };
    expect(
      (await call('admin', 'POST', '/v1/invoices', { ...wanted, month: '2026-04' })).status,
    ).toBe(409);
    const issued = await call('admin', 'POST', '/v1/invoices', wanted);
    expect(issued.body.invoice).toMatchObject({ number: 1, total: '3.50', currency: 'EUR' });
    expect((await call('admin', 'POST', '/v1/invoices', wanted)).status).toBe(409);
    const csv = (await call('member', 'GET', '/v1/invoices/1/csv')).text;
    expect(csv.split('\r\n')).toEqual([
      'invoice,project,month,line,kind,quantity,unit,price,amount,currency,tax_rate,net_amount,calculation,explanation',
      `1,${one},2026-03,Disks,volume,5.000000,GiB month,0.1,0.50,EUR,,,5 * 0.1,`,
      `1,${one},2026-03,Addresses,floating-ip,744.000000,floating-ip hour,0.01,3.00,EUR,,,1 * 3,at the monthly cap`,
      `1,${one},2026-03,Total,,,,,3.50,EUR,,,,`,
      '',
    ]);
    // Later the prices change and the resources are deleted.
    nowUs = at('2026-06-01T00:00:00');
    await call('admin', 'POST', '/v1/price_books', { text: book('2026-07-01', '5') });
    await state.transaction((tx) => endUsage(tx, { kind: 'volume', id: 'v' }, nowUs));
    expect((await call('member', 'GET', '/v1/invoices/1/csv')).text).toBe(csv);
    const { verification } = (await call('member', 'GET', '/v1/invoices/1/verify')).body;
    expect(verification).toMatchObject({ matches: true, usage_matches: true });

    const note = await call('admin', 'POST', '/v1/invoices/1/correct');
    expect(note.body.invoice).toMatchObject({ number: 2, corrects: 1, total: '-3.50' });
    expect((await call('admin', 'POST', '/v1/invoices/1/correct')).status).toBe(409);
    expect((await call('admin', 'POST', '/v1/invoices', wanted)).body.invoice.number).toBe(3);
    expect((await call('member', 'GET', '/v1/invoices')).body.invoices).toHaveLength(3);
    expect((await call('other', 'GET', '/v1/invoices')).body.invoices).toEqual([]);
    for (const path of [
      '/v1/invoices/1',
      '/v1/invoices/1/csv',
      '/v1/invoices/1/verify',
      '/v1/invoices/9',
    ])
      expect((await call('other', 'GET', path)).status, path).toBe(404);
    expect(
      (await call('other', 'GET', `/v1/invoices/draft/2026-03?project_id=${one}`)).status,
    ).toBe(403);
    expect((await call('member', 'GET', '/v1/invoices/draft/2026-05')).text).toContain('draft,');
  });
});
