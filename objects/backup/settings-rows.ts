/**
 * The rows that a backup of the control plane includes (docs/formats/control-backup.md): all that
 * users have configured on the devices, and nothing that they have stored.
 */
import { Buffer } from 'node:buffer';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, randomHex, tryParseJson } from '#common';
import type { RowRef, StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { isImporting } from '../import/import-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { decodeContainer, isDeleting } from '../rows/container-row.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { listAll } from '../rows/list-all.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { containerTable, fenceTable } from '../rows/tables.ts';

export type PartitionKey = Pick<RowRef, 'table' | 'partition'>;
type Parts = Pick<ObjectContext, 'tables' | 'random'>;

/** The pattern of the included partition keys, by table. */
const included = new Map([
  ['account', /^/],
  [containerTable, /^/],
  ['bucket-name', /^/],
  ['container-shards', /^/],
  [fenceTable, /^/],
  ['object-key', /^/],
  ['object-duty', /^(?!note |recode$|region-)/],
  [
    'dialect-record',
    /^(iam-(?!change )|swift synced-container$|(site-port|notification-target) $)/,
  ],
]);

const header = 'pileus-settings 1 ';
/**
 * The row of a random token that each export of the settings carries. The token stays the same
 * until the devices lose the row, so a restore that finds the same token has nothing to add.
 */
const tokenRef = { table: 'object-duty', partition: 'note backup', sort: '' };

const Line = Type.Object({
  table: Type.String(),
  partition: Type.String(),
  sort: Type.String(),
  meta: Type.String(),
  body: Type.String(),
  bytes: Type.Integer(),
});

export const hasSettings = ({ table, partition }: PartitionKey): boolean =>
  included.get(table)?.test(partition) === true;

/** Yields lines without their line terminators. */
export async function* exportSettings(
  { tables, random }: Parts,
  keys: AsyncIterable<PartitionKey>,
): AsyncGenerator<string, void> {
  const fresh = jsonRowValue('d', { text: randomHex(random, 16) });
  await retryUnknownOutcome(() =>
    tables.update(tokenRef, (present) => (present ? 'keep' : fresh), { frees: true }),
  );
  yield header + tokenOf(await tables.get(tokenRef));
  for await (const { table, partition } of keys)
    for await (const listed of listAll(tables, { table, partition })) {
      const ref = { table, partition, sort: listed.sort };
      const row = listed.bodyLength > 0 ? await tables.get(ref, { body: true }) : listed;
      if (row === undefined || (table === containerTable && !isOwnBucket(partition, row))) continue;
      const [meta, body] = [row.meta.toString('base64'), row.body?.toString('base64') ?? ''];
      yield JSON.stringify({ ...ref, meta, body, bytes: row.bytes });
    }
}

/**
 * Adds the rows that are missing, and returns their number. Devices that still have the backup's
 * token get no rows: what they lack was deleted on purpose. The token is written last, so an
 * interrupted import is repeated.
 */
export async function importSettings(
  { tables }: Pick<Parts, 'tables'>,
  lines: AsyncIterable<string>,
): Promise<number> {
  let token: string | undefined;
  let added = 0;
  for await (const line of lines) {
    if (token === undefined) {
      if (!line.startsWith(header)) throw unreadable();
      token = line.slice(header.length);
      if (tokenOf(await tables.get(tokenRef)) === token) return 0;
      continue;
    }
    const row = tryParseJson(line);
    if (!Value.Check(Line, row)) throw unreadable();
    const { meta, body, bytes, ...ref } = row;
    const value = { meta: Buffer.from(meta, 'base64'), body: Buffer.from(body, 'base64'), bytes };
    const { changed } = await tables.update(ref, (present, deletedAs) =>
      (present ?? deletedAs) === undefined ? value : 'keep',
    );
    added += Number(changed);
  }
  if (token === undefined) throw unreadable();
  await tables.put(tokenRef, jsonRowValue('d', { text: token }));
  return added;
}

const tokenOf = (row: StoredRow | undefined) => row && new JsonRow('d', row.meta).text('text');

/** Another region or an import brings the other buckets back, together with their objects. */
function isOwnBucket(account: string, row: StoredRow): boolean {
  const container = decodeContainer(account, row);
  return !isDeleting(row) && regionsOf(container) === undefined && !isImporting(container);
}

function unreadable(): Failure {
  const message =
    'The settings of buckets and IAM in the backup are damaged, or of a newer release. Restore another backup, or upgrade';
  return new Failure('corrupt', 'backup-damaged', message);
}
