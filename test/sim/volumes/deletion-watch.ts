/**
 * Checks each blob deletion against the newest rows that any gateway's update has returned. It only
 * observes, so it sends no messages. A gateway learns from an update that a head or pin has let a
 * blob go, so rows that are older than the cluster's cannot cause a false report.
 */
import type { Blobs, RowChange, RowRef, Tables, UpdateOutcome } from '#quorum';
import { compareVersions } from '#wire';
import {
  findWrongDeletion,
  holderTables,
  journalRecordId,
  journalRecords,
} from '../../../block-gateway/testing/deletion-check.ts';

interface Storage {
  readonly tables: Tables;
  readonly blobs: Blobs;
}

interface SeenRow {
  readonly table: string;
  readonly version: NonNullable<UpdateOutcome['version']>;
  readonly meta: Buffer | undefined;
}

/** One for all gateways of a cluster. */
export class DeletionWatch {
  private readonly fail: (error: unknown) => void;
  private readonly rows = new Map<string, SeenRow>();
  private readonly contents = new Map<string, Buffer>();

  constructor(fail: (error: unknown) => void) {
    this.fail = fail;
  }

  over({ tables, blobs }: Storage): Storage {
    const update: Tables['update'] = async (ref, change, options) => {
      let written: ReturnType<RowChange> | undefined;
      const watched: RowChange = (...present) => {
        written = change(...present);
        return written;
      };
      const outcome = await tables.update(ref, watched, options);
      const value = outcome.changed ? written : outcome.previous;
      this.note(ref, outcome.version, typeof value === 'object' ? value.meta : undefined);
      return outcome;
    };
    const put: Blobs['put'] = async (chunks, options) => {
      const isCheckpoint = chunks[0]?.toString('latin1', 0, 4) === 'PVCK';
      const content = Buffer.concat(isCheckpoint ? chunks : []);
      const stored = await blobs.put(chunks, options);
      this.contents.set(stored.id, content);
      return stored;
    };
    const remove: Blobs['delete'] = (id, ...rest) => {
      this.check(id);
      return blobs.delete(id, ...rest);
    };
    const fenced = replacing(blobs.fenced, {
      append: async (journal, index, ...rest) => {
        await blobs.fenced.append(journal, index, ...rest);
        this.contents.set(journalRecordId(journal, index), Buffer.alloc(0));
      },
      trim: (journal, ...rest) => {
        for (const id of journalRecords(journal, this.contents)) this.check(id);
        return blobs.fenced.trim(journal, ...rest);
      },
    });
    return {
      tables: replacing(tables, { update }),
      blobs: replacing(blobs, { put, delete: remove, fenced }),
    };
  }

  private note(
    { table, partition, sort }: RowRef,
    version: UpdateOutcome['version'],
    meta?: Buffer,
  ) {
    if (!holderTables.includes(table)) return;
    const key = `${table} ${partition} ${sort}`;
    const known = this.rows.get(key);
    if (version === undefined && known !== undefined)
      this.rows.set(key, { ...known, meta: undefined });
    if (
      version !== undefined &&
      (known === undefined || compareVersions(version, known.version) > 0)
    )
      this.rows.set(key, { table, version, meta: meta && Buffer.from(meta) });
  }

  private check(id: string): void {
    const { contents } = this;
    const rows = [...this.rows.values()].flatMap(({ table, meta }) =>
      meta ? [{ table, meta }] : [],
    );
    const error = findWrongDeletion(id, { rows, contents });
    if (error !== undefined) this.fail(error);
    contents.delete(id);
  }
}

function replacing<T extends object>(real: T, own: Partial<T>): T {
  return new Proxy(real, {
    get(_real, name) {
      const value: unknown = Reflect.get(own, name) ?? Reflect.get(real, name);
      return typeof value === 'function' ? value.bind(real) : value;
    },
  });
}
