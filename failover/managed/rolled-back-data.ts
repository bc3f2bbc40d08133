/**
 * The engines' data on a member whose data folder was rolled back. Its etcd could vote twice, and
 * its PostgreSQL could resume as the primary, so the member rejoins as after a loss of that data.
 */

import * as fs from 'node:fs';
import { ifThere, systemFiles } from '#common';
import { writePrivate } from '#membership/folder/data-folder';
import type { FailoverMember } from '../election/failover-member.ts';
import type { ManagedDatabasePlan } from './plan.ts';

interface Engines {
  readonly files: { retire(): Promise<void> };
  stop(): Promise<void>;
}

type Member = Pick<FailoverMember, 'folder' | 'guard' | 'peers'>;

/** Holds the number of rollbacks that the engines' data is newer than. */
const pathIn = ({ folder }: Member) => folder.path('state', 'pg.rollbacks');

/** False while the engines must not run. */
export async function retireRolledBackData(
  member: Member,
  engines: Engines,
  plan: Pick<ManagedDatabasePlan, 'replicas'>,
): Promise<boolean> {
  const { guard, peers } = member;
  if (guard.wait !== undefined || guard.hasLostVotes) return false;
  const { rollbacks } = guard.facts;
  if (
    rollbacks === 0 ||
    rollbacks <= Number(ifThere(() => fs.readFileSync(pathIn(member), 'utf8')))
  )
    return true;
  // Without another replica, `pileus recover --accept-loss` needs this replica.
  const others = peers
    .list()
    .filter(({ id }) => id !== peers.self.id && plan.replicas.includes(id));
  if (!others.some(({ name }) => peers.isReachable(name))) return false;
  await engines.stop();
  await engines.files.retire();
  keepEngineData(member);
  return true;
}

export function keepEngineData(member: Member): void {
  const { rollbacks } = member.guard.facts;
  if (rollbacks > 0) writePrivate(systemFiles, pathIn(member), `${rollbacks}\n`);
}
