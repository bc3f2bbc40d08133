/**
 * Injects faults into three zones and two API nodes, under mixed load and ring changes. No
 * acknowledged write is lost, no read is wrong, a guest's database stays consistent, and the
 * replicas converge. A long run: PILEUS_STORM_SECONDS=3600 PILEUS_STORM_FAULT_SECONDS=20
 * PILEUS_STORM_SEED=7.
 */
// @covers quorum replicator/devices membership/nodes membership/ring
// @needs root failover namespaces nftables faketime guest postgresql libnbd-bin

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { messageOf, type Random, seededRandom } from '#common';
import { TestPostgres } from '../../../core/state/testing/postgres.ts';
import { checkDatabase } from '../../cluster/database/check-database.ts';
import { DatabaseFiles, DatabaseGuest } from '../../cluster/database/database-guest.ts';
import { Clients } from '../../cluster/storm/clients.ts';
import { Figures } from '../../cluster/storm/figures.ts';
import { StormClient } from '../../cluster/storm/storm-client.ts';
import { launcher, runOk, scratchFolder } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { compareAllReplicas } from './storm/copies.ts';
import { faults } from './storm/faults.ts';
import { RingChanges } from './storm/ring-changes.ts';
import { storm, untilRepaired } from './storm/storm.ts';
import { StormMachines } from './storm/storm-machines.ts';

const numberOf = (name: string, otherwise: number) => Number(process.env[name] ?? otherwise);
const stormMs = 1000 * numberOf('PILEUS_STORM_SECONDS', 45);
const everyMs = 1000 * numberOf('PILEUS_STORM_FAULT_SECONDS', 4);
const seed = numberOf('PILEUS_STORM_SEED', 1);
const kinds = process.env.PILEUS_STORM_FAULTS?.split(',') ?? Object.keys(faults);
/** Everything is verified after each such period. */
const stretchMs = 900_000;
const restMs = numberOf('PILEUS_STORM_REST_MS', 300);
/** Blobs whose deletion was interrupted stay for a day, and one disk may hold a full replica. */
const diskMib = 2048 + Math.round((10_240 * stormMs) / 3_600_000);

const settings = (stateUrl: string) => `
cloud: { workers: 3, workerCycleMs: 20000, workerIdleMs: 2000 }
image: { guest: false }
state: { url: ${JSON.stringify(stateUrl)} }
operations: { leaseMs: 2000, pollMs: 200 }
storage: { reserveBytes: 67108864, logFileBytes: 33554432, checkpointBytes: 4194304 }
replicator: { passEveryMs: 1000, scrubEveryMs: 20000, restRatio: 1, scrubPassRestRatio: 1 }
`;

let folder: string;
let state: TestPostgres;
let machines: StormMachines;
let guest: DatabaseGuest | undefined;

beforeAll(async () => {
  folder = scratchFolder('storm-database');
  state = TestPostgres.start();
  machines = await StormMachines.start('fault-storm', settings(state.database()), diskMib);
});

afterAll(async () => {
  await guest?.kill();
  await machines?.remove();
  state?.remove();
  fs.rmSync(folder, { recursive: true, force: true });
});

const say = (line: string) => process.stdout.write(`${new Date().toISOString()} ${line}\n`);

interface Parts {
  readonly figures: Figures;
  readonly clients: Clients;
  readonly ring: RingChanges;
  readonly database: DatabaseGuest;
}

/** Runs one period of faults, and verifies the cluster after it has recovered. */
async function runPeriod(parts: Parts, random: Random, forMs: number): Promise<void> {
  const { figures, clients, ring, database } = parts;
  const stop = new AbortController();
  const running = Promise.all([clients.run(stop.signal), ring.run(stop.signal)]);
  try {
    const isOver = () => clients.wrong.length > 0 || !database.isRunning;
    const { kept } = clients;
    await storm({ machines, figures, kept, random, kinds, everyMs, forMs, isOver, say });
  } catch (error) {
    // A ring change that is stuck for the same reason would hide this error.
    ring.giveUp(error);
    say(`the storm ends early: ${messageOf(error)}`);
    throw error;
  } finally {
    stop.abort();
    await running;
    say(`seed ${seed}, ${clients.acknowledged} writes acknowledged, ${database.committed} commits`);
    say(`${ring.done} changes of the ring\n${figures.tell()}`);
  }
  await untilRepaired(machines);
  expect(await clients.check()).toEqual([]);
  const copies = await compareAllReplicas(machines);
  expect(copies.wrong).toEqual([]);
  await database.commitsMore(1);
  say(`nothing lost, nothing wrong; ${copies.records} records are the same on all their devices`);
  const { devices } = await machines.status();
  const used = devices.map(({ usedBytes }) => Math.round(usedBytes / 2 ** 20));
  say(`the devices hold ${used.join(', ')} MiB; a disk has ${diskMib}`);
}

/** On a volume that the first API node serves. */
async function startDatabase(): Promise<DatabaseGuest> {
  const files = new DatabaseFiles(folder);
  const front = ['--data', join(machines.folder, machines.front.name), '--json'];
  const from = ['--name', 'ledger', '--from', files.path('database.raw')];
  const created = await runOk(launcher, ['volume', 'create', ...from, ...front]);
  const { nbd_unix: uri } = JSON.parse(created) as { readonly nbd_unix: string };
  return new DatabaseGuest(files, uri);
}

test(
  'no acknowledged write is lost in a storm of faults',
  async () => {
    onTestFailed(() => {
      const logs = keepLogs(machines.folder);
      guest?.keepConsole(logs);
      say(`seed ${seed}; logs are in ${logs}`);
    });
    const figures = new Figures();
    const client = new StormClient(await machines.infos(), figures);
    const clients = new Clients(client, { seed, restMs });
    await clients.prepare();
    const ring = new RingChanges(machines, seededRandom(seed + 1), say);
    const database = await startDatabase();
    guest = database;
    await database.commitsMore(1);
    const random = seededRandom(seed);
    for (let doneMs = 0; doneMs < stormMs; doneMs += stretchMs)
      await runPeriod(
        { figures, clients, ring, database },
        random,
        Math.min(stretchMs, stormMs - doneMs),
      );
    const committed = await database.shutDown();
    expect(await checkDatabase(folder, database.uri, committed)).toEqual([]);
    say(`the database is whole, with all of ${committed} commits`);
    await client.close();
  },
  2 * stormMs + 1_200_000,
);
