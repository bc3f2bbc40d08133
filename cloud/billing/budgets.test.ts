/** Budgets that count all projects. */
import { expect, onTestFinished, test } from 'vitest';
import {
  createMetrics,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
  threadPool,
} from '#common';
import { fetch } from '#common/testing/http';
import { startApiServer } from '#core/api';
import type { NewEvent } from '#core/journal';
import { setUsage, usageMigrations } from '#core/usage';
import { TestDatabase } from '../../core/state/testing/engines.ts';
import { BillingCore, billingMigrations, billingService, budgetWatch } from './index.ts';
import { pricesOf } from './testing/simulated-month.ts';

const at = (day: string) => Date.parse(`${day}T00:00:00Z`) * 1_000;

test('a budget of all projects counts their costs, for administrators only', async () => {
  const database = new TestDatabase('sqlite');
  const state = await database.open([usageMigrations, billingMigrations]);
  const told: NewEvent[] = [];
  const parts = { random: systemRandom, log: silentLogger, observers: noObservers };
  const core = new BillingCore({
    ...parts,
    state,
    pool: threadPool,
    clock: { ...systemClock, nowUs: () => at('2026-04-02') },
    events: { emit: async (_, event) => void told.push(event) },
    directory: { findName: async (id) => id, findInternal: async () => 'service' },
  });
  const service = billingService(core, async (role) => ({
    userId: 'u',
    projectId: 'own',
    credentials: { roles: [role, 'reader'], project_id: 'own' },
  }));
  const server = await startApiServer({
    ...parts,
    services: { '': service },
    host: '127.0.0.1',
    port: 0,
    metrics: createMetrics(),
    clock: systemClock,
  });
  onTestFinished(async () => {
    await server.close();
    await database.remove();
  });
  const call = (role: string, path: string, body?: object) =>
    fetch(`${server.url}/v1/${path}`, {
      method: body ? 'POST' : 'GET',
      headers: { 'X-Auth-Token': role, 'Content-Type': 'application/json' },
      body: body ? JSON.stringify(body) : null,
    });
  await call('admin', 'price_books', { text: pricesOf('2026-01-01', 50) });
  const facts = { vcpus: 1, memory_mib: 0, disk_gib: 0, state: 'running' };
  for (const projectId of ['own', 'other', 'service'])
    await state.transaction((tx) =>
      setUsage(tx, { kind: 'server', id: projectId, projectId }, facts, at('2026-04-01')),
    );

  const budget = { name: 'all', amount: '2', all_projects: true };
  const refused = await call('member', 'budgets', budget);
  expect([refused.status, refused.headers.get('X-Pileus-Error')]).toEqual([
    403,
    'code=forbidden-action',
  ]);
  await call('admin', 'budgets', budget);
  await call('admin', 'budgets', { name: 'own', amount: '1000' });
  const { budgets } = (await (await call('admin', 'budgets')).json()) as {
    budgets: { id: string; name: string; spent: string }[];
  };
  expect(budgets.map(({ name, spent }) => `${name} ${spent}`).sort()).toEqual([
    'all 2.40',
    'own 1.20',
  ]);
  expect(await (await call('member', 'budgets')).json()).toMatchObject({
    budgets: [{ name: 'own' }],
  });
  const id = budgets.find(({ name }) => name === 'all')?.id;
  expect((await call('member', `budgets/${id}`)).status).toBe(404);
  await budgetWatch(core).step(new AbortController().signal);
  expect(told).toMatchObject([{ type: 'budget.spent', projectId: 'own', resource: { id } }]);
  expect(told[0]?.payload).toEqual({ name: 'all', percent: 100 });
});
