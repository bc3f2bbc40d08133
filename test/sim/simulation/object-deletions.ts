/**
 * Checks every deletion of an object's blob, by the deletion queue or by garbage collection.
 *
 * It notes each row to which a blob's ID was ever sent. Once the deletion is decided, it reads
 * those rows beside it, so that the deletion is not delayed. None may still name the blob, and
 * neither may a volume whose pin was not deleted.
 */
import { isFailure } from '#common';
import type { RowRef, RowValue, Tables } from '#quorum';
import { VolumeCreator } from '../../../block-gateway/volumes/volume-creator.ts';
import { BlobShares } from '../../../objects/blobs/blob-shares.ts';
import { objectTable, partTable, uploadTable } from '../../../objects/rows/tables.ts';
import { ShardedTables } from '../../../objects/shards/sharded-tables.ts';
import { blobsNamedBy } from '../../../objects/testing/live-references.ts';
import { PolicyBlobs } from '../../../quorum/erasure/policy-blobs.ts';

/** Returns the function that ends the checks. */
export function checkObjectDeletions(report: (violation: string) => void): () => void {
  const rowsOf = new Map<string, Map<string, RowRef>>();
  const uploads = new Map<string, RowRef>();
  const pins = new Map<string, readonly string[]>();
  /** The tables of the process that has last released a blob. */
  const releasers = new Map<string, Tables>();

  const note = ({ table, partition, sort }: RowRef, value: RowValue | string | undefined) => {
    const ref = { table, partition, sort };
    if (table === uploadTable) uploads.set(sort.slice(sort.lastIndexOf('\0') + 1), ref);
    if (typeof value !== 'object') return;
    for (const id of blobsNamedBy(table, { sort, meta: value.meta }))
      rowsOf.set(id, (rowsOf.get(id) ?? new Map()).set(JSON.stringify(ref), ref));
  };
  const isLive = async (tables: Tables, ref: RowRef, id: string) => {
    const row = await tables.get(ref);
    if (row === undefined || !blobsNamedBy(ref.table, row).has(id)) return false;
    const upload = ref.table === partTable ? uploads.get(ref.partition) : undefined;
    return upload === undefined || (await tables.get(upload)) !== undefined;
  };
  const check = (tables: Tables | undefined, id: string) => {
    for (const [name, ids] of pins)
      if (ids.includes(id)) report(`blob ${id} is deleted while the pin ${name} names it`);
    if (tables === undefined) return;
    for (const [name, ref] of rowsOf.get(id) ?? [])
      isLive(tables, ref, id).then(
        (isNamed) => isNamed && report(`blob ${id} is deleted while ${name} names it`),
        // The row's devices may be down.
        (error: unknown) => isFailure(error) || report(`cannot check ${name}: ${error}`),
      );
  };

  const undo = [
    before(ShardedTables.prototype, 'put', (_, [ref, value]) => note(ref, value)),
    before(ShardedTables.prototype, 'putAt', (_, [ref, value]) => note(ref, value)),
    before(ShardedTables.prototype, 'delete', (_, [ref]) => {
      if (ref.table === objectTable) pins.delete(ref.sort);
    }),
    before(ShardedTables.prototype, 'update', (_, call) => {
      const [ref, change] = call;
      call[1] = (...present: unknown[]) => {
        const next = change(...present);
        note(ref, next);
        return next;
      };
    }),
    before(VolumeCreator.prototype, 'share', (_, call) => {
      const [, name, bytes] = call;
      const hold = async () => {
        const blobs: { id: string }[] | undefined = await bytes.hold(name);
        pins.set(name, blobs?.map(({ id }) => id) ?? []);
        return blobs;
      };
      call[2] = { ...bytes, hold };
    }),
    before(BlobShares.prototype, 'release', ({ tables }, [id]) => releasers.set(id, tables)),
    before(PolicyBlobs.prototype, 'delete', (_, [id]) => check(releasers.get(id), id)),
    replace(BlobShares.prototype, 'isShared', async (isShared, shares, call) => {
      const isKept = await isShared.apply(shares, call);
      if (!isKept) check(shares.tables, call[0]);
      return isKept;
    }),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

// biome-ignore lint/suspicious/noExplicitAny: the hooks reach private members of several classes
type Untyped = any;

function replace(
  prototype: Untyped,
  name: string,
  run: (original: Untyped, self: Untyped, call: Untyped[]) => unknown,
): () => void {
  const original = prototype[name];
  if (typeof original !== 'function') throw new Error(`there is no method ${name} to observe`);
  prototype[name] = function (this: unknown, ...call: unknown[]) {
    return run(original, this, call);
  };
  return () => {
    prototype[name] = original;
  };
}

/** `observe` may change the arguments. */
const before = (
  prototype: object,
  name: string,
  observe: (self: Untyped, call: Untyped[]) => void,
) =>
  replace(prototype, name, (original, self, call) => {
    observe(self, call);
    return original.apply(self, call);
  });
