/**
 * Retires the former versions of a data key.
 *
 * 1. Wait until every process has noticed the newest version.
 * 2. Rewrap the key of each upload, object and version that names a former version. No body
 *    changes.
 * 3. Repeat until a pass finds no such row, since rows move between tables meanwhile.
 * 4. Mark the versions as retired.
 *
 * Invariant: a retired version keeps its row. A request that began before step 1 and ends after
 * step 3 therefore stores an object that opens, and the next retirement rewraps the object's key.
 */
import { inParallel, isFailure } from '#common';
import type { StoredRow } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { ObjectService } from '../object-store.ts';
import { decodeContainer, isDeleting } from '../rows/container-row.ts';
import { listAll } from '../rows/list-all.ts';
import { containerTable, objectTable, uploadTable, versionTable } from '../rows/tables.ts';
import { changeRow } from '../update-object.ts';
import { decodeUpload, encodeUpload } from '../uploads/upload-rows.ts';
import { toVersionRow } from '../versions/version-rows.ts';
import { newestCacheMs } from './key-store.ts';
import type { Rewrap } from './object-encryption.ts';

export interface Retirement {
  readonly name: string;
  /** The versions below this one are retired. */
  readonly below: number;
  accounts(): AsyncIterable<string>;
}

const pageRows = 100;
const inFlightMax = 8;

/** Yields after each page, with the number of keys that it has rewrapped. */
export async function* retireVersions(
  { keys, internals: { context } }: Pick<ObjectService, 'keys' | 'internals'>,
  { name, below, accounts }: Retirement,
): AsyncGenerator<number, void> {
  const { clock, tables, encryption } = context;
  const { createdUs = 0 } = (await keys.list(name)).find(({ version }) => version === below) ?? {};
  const waitMs = Math.min(newestCacheMs, newestCacheMs - (clock.earliestUs() - createdUs) / 1000);
  for (let waitedMs = 0; waitedMs < waitMs; waitedMs += 1000)
    yield await clock.sleep(1000).then(() => 0);
  const rewrap = await encryption.rewrapper(name, below);
  for (let isClean = false; !isClean;) {
    isClean = true;
    for await (const account of accounts())
      for await (const row of listAll(tables, { table: containerTable, partition: account })) {
        if (isDeleting(row)) continue;
        for await (const count of rewrapContainer(context, decodeContainer(account, row), rewrap)) {
          isClean &&= count === 0;
          yield count;
        }
      }
  }
  await keys.markRetired(name, below);
}

async function* rewrapContainer(context: ObjectContext, container: Container, rewrap: Rewrap) {
  for (const table of [uploadTable, objectTable, versionTable]) {
    const rewrapRow = table === uploadTable ? rewrapUpload : rewrapVersion;
    const flush = async (rows: readonly StoredRow[]) => {
      let count = 0;
      await inParallel(rows, inFlightMax, async (row) => {
        if (await rewrapRow(context, { container, row, rewrap })) count++;
      });
      return count;
    };
    const page: StoredRow[] = [];
    for await (const row of listAll(context.tables, { table, partition: container.id }))
      if (page.push(row) === pageRows) yield await flush(page.splice(0));
    yield await flush(page);
  }
}

interface Item {
  readonly container: Container;
  readonly row: StoredRow;
  readonly rewrap: Rewrap;
}

async function rewrapUpload({ tables }: ObjectContext, { container, row, rewrap }: Item) {
  if (rewrap(decodeUpload(row).upload.fields.system) === undefined) return false;
  const ref = { table: uploadTable, partition: container.id, sort: row.sort };
  const change = (present: StoredRow | undefined) => {
    const stored = present && decodeUpload(present);
    const system = stored && rewrap(stored.upload.fields.system);
    if (stored === undefined || system === undefined) return 'keep';
    const { upload } = stored;
    return encodeUpload({ ...stored, upload: { ...upload, fields: { ...upload.fields, system } } });
  };
  await tables.update(ref, change, { frees: true });
  return true;
}

async function rewrapVersion(context: ObjectContext, { container, row, rewrap }: Item) {
  const { info, version } = toVersionRow(row);
  if (version.kind !== 'object' || rewrap(info.system) === undefined) return false;
  const choice = { versionId: info.versionId, frees: true };
  try {
    await changeRow(context, { container, name: info.name }, choice, (old) => ({
      ...old,
      info: { ...old.info, system: rewrap(old.info.system) ?? old.info.system },
    }));
    return true;
  } catch (error) {
    // The object was deleted meanwhile, or has expired.
    if (isFailure(error, 'missing') && error.code !== 'encryption-key-missing') return false;
    throw error;
  }
}
