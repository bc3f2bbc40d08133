/** Filtered, paged listings of operations. */
import type { Kysely } from 'kysely';
import { invalidPage, type ListingRules, type Page, parseListing, readPage } from '#core/api';
import { holds, type Operation, type OperationTables, operationOf } from './record.ts';

const operationListing: ListingRules = {
  table: 'operation',
  filters: {
    id: 'text',
    workflow: 'text',
    state: 'text',
    project_id: 'text',
    user_id: 'text',
    request_id: 'text',
    resource_type: 'text',
    resource_id: 'text',
    parent_id: 'text',
    created_us: 'number:created_at_us',
  },
  operators: true,
  sortKeys: ['id', 'workflow', 'state', 'created_at', 'updated_at'],
  columns: { created_at: 'created_at_us', updated_at: 'updated_at_us' },
  defaultSort: 'created_at',
  defaultDescending: true,
  limitMax: 1_000,
};

export async function listOperations(
  db: Kysely<OperationTables>,
  query: URLSearchParams,
  { projectId, held }: { readonly projectId: string | undefined; readonly held?: boolean },
): Promise<Page<Operation>> {
  let rows = db.selectFrom('operation').selectAll();
  if (projectId !== undefined) rows = rows.where('project_id', '=', projectId);
  if (held === true) rows = rows.where('held', '=', holds.held).where('ended_at_us', 'is', null);
  const listing = parseListing(query, operationListing, invalidPage);
  const page = await readPage(rows, { ...listing, markerAmong: db.selectFrom('operation') });
  return { rows: page.rows.map(operationOf), next: page.next };
}
