/** Enrolled remote hosts: their names, tunnel addresses and certificate fingerprints. */
import { deleteRows, insertRows, type State, tablesOf } from '#core/state';
import type { ComputeTables, EnrolledHostRow } from '../tables.ts';

export type EnrolledHost = Omit<EnrolledHostRow, 'created_at_us'>;

export interface EnrolledHosts {
  list(): Promise<readonly EnrolledHost[]>;
  find(fingerprint: string): Promise<EnrolledHost | undefined>;
  /** Stores the result of `choose`, replacing a host of the same name. */
  put(
    nowUs: number,
    choose: (others: readonly EnrolledHost[]) => EnrolledHost,
  ): Promise<EnrolledHost>;
  remove(name: string): Promise<boolean>;
}

export function enrolledHostsOf(state: State): EnrolledHosts {
  const db = state.db.$extendTables<ComputeTables>();
  const columns = ['name', 'tunnel', 'fingerprint'] as const;
  return {
    list: () => db.selectFrom('compute_member').select(columns).orderBy('name').execute(),
    find: (fingerprint) =>
      db
        .selectFrom('compute_member')
        .select(columns)
        .where('fingerprint', '=', fingerprint)
        .executeTakeFirst(),
    put: (nowUs, choose) =>
      state.transaction(async (untyped) => {
        const transaction = tablesOf<ComputeTables>(untyped);
        const known = await transaction.selectFrom('compute_member').select(columns).execute();
        const member = choose(known);
        await deleteRows(transaction, 'compute_member', { name: member.name });
        await insertRows(transaction, 'compute_member', { ...member, created_at_us: nowUs });
        return member;
      }),
    remove: async (name) => {
      const removed = await db.deleteFrom('compute_member').where('name', '=', name).execute();
      return removed.some(({ numDeletedRows }) => numDeletedRows > 0n);
    },
  };
}
