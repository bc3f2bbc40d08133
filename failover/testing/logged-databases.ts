/** Real SQLite files of several machines, with one log over devices in memory. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { type CommitLog, openState, stateSettings } from '#core/state';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { createMemoryDevice } from '#storage-node';
import { fruits, rowOf, type Tables } from '../../core/state/testing/fruits.ts';
import { LogRows } from '../ring-log/log-rows.ts';
import { SoleLog } from '../ring-log/sole-log.ts';
import { openSqliteLog } from '../ring-log/sqlite-log.ts';

export const logPartition = { table: 'control-record', partition: 'database-log' };

export function loggedDatabases() {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-log-'));
  const opened = new AsyncDisposableStack();
  const secret = Buffer.alloc(24, 7);
  const common = {
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createCluster({
    ...common,
    ring: fixedPlacement([0], []),
    devices: new Map([[0, createMemoryDevice()]]),
    salt: secret,
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
    metrics: createMetrics(),
  });
  const { tables } = cluster;
  opened.defer(() => fs.rmSync(folder, { recursive: true }));
  opened.defer(() => cluster.close());

  async function start(machine: string, term: number, { isRestored = false, isNew = false } = {}) {
    const path = join(folder, machine);
    if (isNew) fs.writeFileSync(path, '');
    const own = new AsyncDisposableStack();
    opened.use(own);
    const commitLog = await openSqliteLog(
      { ...common, path, tables, secret, term, isRestored },
      own,
    );
    return await open(path, commitLog, own);
  }

  async function startSole(machine: string) {
    const path = join(folder, machine);
    const own = new AsyncDisposableStack();
    opened.use(own);
    const log = await SoleLog.open({ ...common, path, tables, secret, isRestored: false });
    const database = await open(path, log, own);
    await log.start(own);
    return { ...database, log };
  }

  async function open(path: string, commitLog: CommitLog, own: AsyncDisposableStack) {
    const state = await openState({
      ...common,
      path,
      commitLog,
      migrations: [fruits],
      disk: systemDisk,
      settings: defaultsOf(stateSettings),
    });
    own.defer(() => state.close());
    const db = state.db.$extendTables<Tables>();
    return {
      db,
      path,
      add: (id: string) => db.insertInto('fruit').values(rowOf(id)).execute(),
      ids: async () =>
        (await db.selectFrom('fruit').select('id').orderBy('id').execute()).map(({ id }) => id),
      stop: () => own.disposeAsync(),
    };
  }

  async function stored() {
    const { entries } = await tables.list({ ...logPartition, limit: 1_000 });
    const rows = await Promise.all(
      entries.map(({ row }) =>
        tables.get({ ...logPartition, sort: row?.sort ?? '' }, { body: true }),
      ),
    );
    return rows.filter((row) => row !== undefined);
  }

  return {
    tables,
    start,
    startSole,
    stored,
    rows: new LogRows({ tables, secret, random: systemRandom }),
    close: () => opened.disposeAsync(),
  };
}
