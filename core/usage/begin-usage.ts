/** Starts usage spans for resources that existed before usage was recorded. */
import type { Kysely, Transaction } from 'kysely';
import type { State } from '#core/state';
import { type Labels, labelUsage } from './labels.ts';
import type { UsageTables } from './migrations.ts';
import { setUsage, type UsageFacts, type UsageKind } from './spans.ts';

export interface ExistingResource {
  readonly id: string;
  readonly projectId: string;
  readonly facts: UsageFacts;
  readonly labels?: Labels;
}

/** Returns the resources after `afterId` in ID order; an empty page ends the listing. */
export type ListExistingResources = (
  db: Kysely<unknown>,
  afterId: string,
) => Promise<readonly ExistingResource[]>;

/** Safe to repeat after an interruption. Call it before this process changes any resource. */
export async function beginUsage(
  state: State,
  kind: UsageKind,
  nowUs: number,
  page: ListExistingResources,
): Promise<void> {
  await once(state, kind, nowUs, page, async (tx, { facts, id, projectId }) => {
    await setUsage(tx, { kind, id, projectId }, facts, nowUs);
  });
  // Some releases recorded spans but no labels.
  await once(
    state,
    `labels of ${kind}`,
    nowUs,
    page,
    async (tx, { labels = {}, id, projectId }) => {
      await labelUsage(tx, { kind, id, projectId }, labels);
    },
  );
}

/** Visits every resource, unless an earlier run has completed. */
async function once(
  state: State,
  what: string,
  nowUs: number,
  page: ListExistingResources,
  write: (transaction: Transaction<unknown>, resource: ExistingResource) => Promise<void>,
): Promise<void> {
  const tables = state.db.$extendTables<UsageTables>();
  const known = tables.selectFrom('usage_kind').select('kind').where('kind', '=', what);
  if ((await known.executeTakeFirst()) !== undefined) return;
  for (let after: string | undefined = ''; after !== undefined;)
    after = await state.transaction(async (tx) => {
      // Read in the writing transaction, since another control plane may already be running.
      const resources = await page(tx, after ?? '');
      for (const resource of resources) await write(tx, resource);
      return resources.at(-1)?.id;
    });
  await state.transaction((tx) =>
    tx
      .$extendTables<UsageTables>()
      .insertInto('usage_kind')
      .values({ kind: what, since_us: nowUs })
      .onConflict((conflict) => conflict.column('kind').doNothing())
      .execute(),
  );
}
