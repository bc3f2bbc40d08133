/**
 * Creates a database cluster of one member, which the others then join. From SQLite:
 *
 *  1. etcd and PostgreSQL start, and the migrations create the tables. SQLite serves meanwhile.
 *  2. The control plane stops. The rows are copied, and compared by count and checksum.
 *  3. One file write switches over. After an earlier crash, SQLite stays in use until a retry.
 */
import * as fs from 'node:fs';
import { Failure, ifReachable, randomHex } from '#common';
import { createCa } from '#wire';
import { SqlSession } from '../database/sql-session.ts';
import { sqlitePathIn } from '../database/sqlite-file.ts';
import type { FailoverMember } from '../election/failover-member.ts';
import { waitFor } from '../election/wait-for.ts';
import { withCopier } from './copier.ts';
import { certificateValidDays, type DatabaseEngines } from './engines.ts';
import { ensurePrograms } from './install.ts';
import { type ManagedDatabasePlan, urlOf } from './plan.ts';
import type { PlanStore } from './plan-store.ts';

export interface GenerationParts {
  readonly member: FailoverMember;
  readonly engines: DatabaseEngines;
  readonly plans: PlanStore;
}

export const databaseLogins = {
  service: { user: 'pileus', database: 'pileus' },
  copier: { user: 'postgres', database: 'pileus' },
  admin: { user: 'postgres', database: 'postgres' },
} as const;

const startMsMax = 180_000;

/** Migrates the running controller's database, or loads a restored one. */
export async function createFromSqlite(parts: GenerationParts, signal: AbortSignal): Promise<void> {
  const { member, engines, plans } = parts;
  const { leadership, context } = member;
  const isLive = plans.current() === undefined;
  const term = leadership.highestTerm();
  const plan = await newPlan(member, (await ensurePrograms(undefined, signal)).postgres.major);
  const source = { path: sqlitePathIn(member.folder) };
  await withCopier(
    member,
    async (send) => {
      await startAlone(parts, plan, signal);
      await createDatabase(engines);
      await send({ migrate: { url: engines.files.url(databaseLogins.service) } });
      const copy = async () => {
        const startedMs = context.clock.monotonicMs();
        context.log.info('copying the database to PostgreSQL');
        if (!isLive) await send({ migrate: source });
        const report = await send({
          copy: { source, target: { url: engines.files.url(databaseLogins.copier) } },
        });
        context.log.info(
          { ...report, tookMs: Math.round(context.clock.monotonicMs() - startedMs) },
          'copied the database to PostgreSQL',
        );
      };
      if (!isLive) return copy().then(() => plans.switchTo(plan));
      await leadership.whileStopped(async () => {
        await copy();
        if (!leadership.isLeading() || leadership.highestTerm() !== term)
          throw new Failure(
            'busy',
            'controller-deposed',
            'The controller changed during the migration to PostgreSQL. The new one repeats it',
          );
        plans.switchTo({ ...plan, migratedInTerm: term });
        await plans.publish();
      });
    },
    signal,
  );
}

/** Promotes the local replica under a new etcd and CA, which locks out the lost members. */
export async function createFromReplica(
  parts: GenerationParts,
  old: ManagedDatabasePlan,
): Promise<void> {
  const { member, engines, plans } = parts;
  const plan = { ...(await newPlan(member, old.major)), inherits: engines.files.generation ?? '' };
  await engines.stop();
  // Patroni's cached settings would make commits wait for a standby.
  fs.rmSync(engines.files.path('db', 'data', 'patroni.dynamic.json'), { force: true });
  plans.switchTo(plan);
  await startAlone(parts, plan);
}

async function newPlan(
  { context, peers }: FailoverMember,
  major: number,
): Promise<ManagedDatabasePlan> {
  const { clock, random } = context;
  const generation = randomHex(random, 8);
  return {
    format: 'pileus-database-plan',
    version: 1,
    generation,
    major,
    authority: await createCa({
      cluster: `database ${generation}`,
      clock,
      random,
      validDays: certificateValidDays,
    }),
    replicas: [peers.self.id],
    etcd: [
      {
        name: `g${generation}`,
        url: urlOf(peers.self, 'etcdPeer'),
        isLearner: false,
        memberId: peers.self.id,
      },
    ],
  };
}

function startAlone(
  { member, engines }: GenerationParts,
  plan: ManagedDatabasePlan,
  signal?: AbortSignal,
): Promise<void> {
  const pending = async () => {
    await engines.apply(plan, true, signal);
    const [problem] = engines.problems();
    if (problem !== undefined) throw new Failure('unreachable', 'engine-unavailable', problem);
    const node = await ifReachable(engines.client.node(member.peers.self));
    return node?.isLeader ? undefined : 'PostgreSQL has not started';
  };
  return waitFor({ clock: member.context.clock, limitMs: startMsMax, signal }, pending);
}

async function createDatabase({ files }: DatabaseEngines): Promise<void> {
  const admin = new SqlSession(files.url(databaseLogins.admin), startMsMax);
  try {
    await admin.query('create role pileus login');
    await admin.query('create database pileus owner pileus');
    await admin.query('create table controller_term as select 0 as term');
  } finally {
    await admin.close();
  }
}
