/** A random month with restarts, repeats and clock jumps, against a naive calculation. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  threadPool,
} from '#common';
import { casesOf, seedsOf } from '#common/testing/cases';
import { openState, type State, stateSettings } from '#core/state';
import { listUsage, usageMigrations } from '#core/usage';
import { BillingCore, billingMigrations } from './index.ts';
import { csvOf } from './invoices/csv.ts';
import { computeInvoice, issue } from './invoices/issue.ts';
import { expectedInvoice, pricesOf, simulateMonth } from './testing/simulated-month.ts';

const at = (day: string) => Date.parse(`${day}T00:00:00Z`) * 1_000;
const month = { fromUs: at('2026-03-01'), toUs: at('2026-04-01') };
const prices = { changeUs: at('2026-03-11'), cents: [13, 17] } as const;
const projects = ['one', 'other'];
const clock = Object.assign(Object.create(systemClock), { nowUs: () => at('2026-04-20') });
const parts = { clock, random: systemRandom, log: silentLogger, observers: noObservers };

test.each(seedsOf({ usual: 1, all: 5 }))('usage and invoices are exact, seed %i', async (seed) => {
  const folder = mkdtempSync(join(tmpdir(), 'pileus-invoices-'));
  let open: State | undefined;
  onTestFinished(async () => {
    await open?.close();
    rmSync(folder, { recursive: true });
  });
  const restart = async () => {
    await open?.close();
    open = await openState({
      ...parts,
      path: join(folder, 'state.sqlite'),
      settings: defaultsOf(stateSettings),
      disk: systemDisk,
      migrations: [usageMigrations, billingMigrations],
    });
    return open;
  };
  const servers = casesOf({ usual: 60, all: 600 });
  const lived = await simulateMonth({ servers, projects, month, seed, restart });
  const state = await restart();

  const spans = await listUsage(state.db, { fromUs: 0, toUs: month.toUs * 2, limit: 100_000 });
  expect(spans.map((one) => `${one.resourceId} ${one.fromUs} ${one.toUs}`).sort()).toEqual(
    lived.map((one) => `${one.id} ${one.fromUs} ${one.toUs}`).sort(),
  );

  const core = new BillingCore({
    ...parts,
    state,
    pool: threadPool,
    events: { emit: async () => undefined },
  });
  const books = [pricesOf('2026-01-01', prices.cents[0]), pricesOf('2026-03-11', prices.cents[1])];
  const rows = books.map((text, at) => ({
    version: at + 1,
    text,
    created_at_us: 0,
    valid_from_us: at,
  }));
  await core.change((tx) => tx.insertInto('billing_price_book').values(rows).execute());
  for (const project of projects) {
    const row = await issue(core, project, '2026-03');
    const { content, terms } = await computeInvoice(core, row);
    const [head = '', ...lines] = csvOf(content, terms, row.number).trimEnd().split('\r\n');
    const column = head.split(',').indexOf('amount');
    const amounts = lines.map((line) => BigInt(line.split(',').at(column)?.replace('.', '') ?? ''));
    const own = lived.filter(({ projectId }) => projectId === project);
    expect(amounts).toEqual(expectedInvoice(own, month, prices));
  }
});
