/** How the reconciler counts drift, and how it reports a stuck ovn-northd. */
// @needs networks

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemNet,
  systemRandom,
} from '#common';
import { until } from '#common/testing/until';
import { createQuotas, quotaMigrations } from '#core/quotas';
import { networkMigrations } from '#core/schemas/network/migrations';
import { networkSettings } from '#core/schemas/network/settings';
import { usageMigrations } from '#core/usage';
import { TestDatabase } from '../../../core/state/testing/engines.ts';
import type { NetworkCore } from '../core.ts';
import { createCore } from '../functions/declarations.ts';
import { run } from '../host/commands.ts';
import { OvsDaemon } from '../host/daemon.ts';
import { OvsdbClient } from '../ovsdb/client.ts';
import { monitoredColumns } from './desired.ts';
import { Reconciler } from './reconciler.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pnr-'));
const socket = join(folder, 'nb.sock');
const server = new OvsDaemon(
  {
    name: 'nb',
    program: 'ovsdb-server',
    folder,
    args: [`--remote=punix:${socket}`, `--unixctl=${folder}/nb.ctl`, join(folder, 'nb.db')],
  },
  systemClock,
);
const database = new TestDatabase('sqlite');
/** A fast clock, so that the 30-second limit passes at once. */
const hasty = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() * 1_000 };
let core: NetworkCore;
let reconciler: Reconciler;
let northbound: OvsdbClient;
let southbound: OvsdbClient;

beforeAll(async () => {
  const schema = '/usr/share/ovn/ovn-nb.ovsschema';
  await run('ovsdb-tool', ['create', join(folder, 'nb.db'), schema]);
  await server.ensure();
  const state = await database.open([networkMigrations, quotaMigrations, usageMigrations]);
  const common = { clock: systemClock, log: silentLogger, observers: noObservers };
  core = createCore({
    state,
    quotas: createQuotas(state),
    random: systemRandom,
    ...common,
    settings: { ...defaultsOf(networkSettings), reconcileMs: 100 },
    emit: async () => undefined,
  });
  const follow = (tables: Readonly<Record<string, readonly string[]>>) =>
    new OvsdbClient({
      net: systemNet,
      path: socket,
      database: 'OVN_Northbound',
      tables,
      ...common,
      changed: () => reconciler?.wake(),
    });
  northbound = follow(monitoredColumns);
  southbound = follow({});
  const parts = { core, northbound, southbound, log: silentLogger, clock: hasty };
  reconciler = new Reconciler({ ...parts, rendered: () => {} });
  reconciler.wake();
});

afterAll(async () => {
  await reconciler.close();
  northbound.close();
  southbound.close();
  await server.stop();
  await database.remove();
  fs.rmSync(folder, { recursive: true });
});

const inSync = () => until(() => expect(reconciler.drift.inSync).toBe(true));
const sets = () =>
  [...northbound.rows('Address_Set').values()].map(({ name }) => String(name)).sort();

/** Writes without notifying, so a pass can see the change before its notification. */
const addGroup = (id: string, addresses: readonly string[]) =>
  core.change((tx) =>
    core.insert(tx, 'address_group', { id, project_id: 'p', name: id, description: '', addresses }),
  );

test('an external change counts as drift, but a model change seen early does not', async () => {
  await inSync();
  const group = await addGroup('one', ['10.0.0.0/8']);
  await until(async () => expect(await sets()).toEqual(['as_ip4_one', 'as_ip6_one']));
  await inSync();
  expect(reconciler.drift.repaired).toBe(0);
  await northbound.transact([
    { op: 'delete', table: 'Address_Set', where: [['name', '==', 'as_ip4_one']] },
  ]);
  await until(() => expect(reconciler.drift.repaired).toBe(1));
  expect(sets()).toEqual(['as_ip4_one', 'as_ip6_one']);
  await core.change((tx) => core.remove(tx, group));
  await until(async () => expect(await sets()).toEqual([]));
  expect(reconciler.drift.repaired).toBe(1);
});

test('reports changes that northd has not committed, until it does', async () => {
  // No northd runs here; the test plays its part below.
  await northbound.transact([{ op: 'insert', table: 'NB_Global', row: { nb_cfg: 1 } }]);
  const lastError = () => reconciler.drift.lastError;
  await until(async () =>
    expect(await lastError()).toContain('ovn-northd is not applying changes'),
  );
  expect(reconciler.drift.inSync).toBe(false);
  await northbound.transact([
    { op: 'update', table: 'NB_Global', where: [], row: { sb_cfg: 1_000 } },
  ]);
  await inSync();
  expect(lastError()).toBeUndefined();
});
