/** Control plane records that outlive a database restore (docs/formats/control-record.md). */
import type { Static, TSchema } from 'typebox';
import { Compile, type Validator } from 'typebox/schema';
import { Failure } from '#common';
import type { RowRef, Rows, RowValue, StoredRow } from './tables.ts';

export const table = 'control-record';
export const controlReferrers = { [table]: 'nothing' } as const;

const format = 'pileus-control-record';
const version = 1;
const pageRows = 200;

export type RecordKind =
  | 'generation'
  | 'project'
  | 'volume-key'
  | 'operator-key'
  | 'backup'
  | 'volume-mirror'
  | 'database-log'
  | 'lost-log'
  | 'revocation'
  | 'master-key'
  | 'region';

export class ControlRecords<S extends TSchema> {
  private readonly tables: Rows;
  private readonly kind: RecordKind;
  private readonly schema: S;

  constructor(tables: Rows, kind: RecordKind, schema: S) {
    this.tables = tables;
    this.kind = kind;
    this.schema = schema;
  }

  async find(id: string): Promise<Static<S> | undefined> {
    const row = await this.tables.get(this.refOf(id), { body: true });
    return row === undefined ? undefined : this.decode(row);
  }

  async put(id: string, value: Static<S>): Promise<void> {
    await this.tables.put(this.refOf(id), encode(value));
  }

  /** Undefined from `change` keeps the record. May use the reserve, as deletions need it. */
  async update(
    id: string,
    change: (present: Static<S> | undefined) => Static<S> | undefined,
  ): Promise<void> {
    const next = (row: StoredRow | undefined) => {
      const value = change(row === undefined ? undefined : this.decode(row));
      return value === undefined ? 'keep' : encode(value);
    };
    await this.tables.update(this.refOf(id), next, { frees: true });
  }

  /** Leaves no tombstone if the record does not exist. */
  async delete(id: string): Promise<void> {
    const ref = this.refOf(id);
    if ((await this.tables.get(ref)) !== undefined) await this.tables.delete(ref);
  }

  async *ids(): AsyncIterable<string> {
    for (let marker = '', more = true; more;) {
      const page = await this.tables.list({
        table,
        partition: this.kind,
        limit: pageRows,
        ...(marker === '' ? {} : { marker }),
      });
      const ids = page.entries.flatMap(({ row }) => row?.sort ?? []);
      yield* ids;
      marker = ids.at(-1) ?? marker;
      more = page.more;
    }
  }

  private refOf(id: string): RowRef {
    return { table, partition: this.kind, sort: id };
  }

  private decode({ sort, meta, body }: StoredRow): Static<S> {
    const facts = { kind: this.kind, id: sort };
    if (!meta.equals(header))
      throw new Failure(
        'corrupt',
        'control-record-version',
        'A control record in the storage has an unknown format. Start the newer version of Pileus that wrote it',
        { facts },
      );
    const value: unknown = JSON.parse(body?.toString('utf8') ?? 'null');
    if (matches(this.schema, value)) return value;
    throw new Failure(
      'corrupt',
      'control-record-damaged',
      'A control record in the storage is damaged. Check the devices with pileus doctor',
      {
        facts,
      },
    );
  }
}

const validators = new WeakMap<TSchema, Validator>();

/** The schema is compiled, because every background call between regions reads a record. */
function matches<S extends TSchema>(schema: S, value: unknown): value is Static<S> {
  const validator = validators.get(schema) ?? Compile<TSchema>(schema);
  validators.set(schema, validator);
  return validator.Check(value);
}

const header = Buffer.from(JSON.stringify({ format, version }));

function encode(value: unknown): RowValue {
  const body = Buffer.from(JSON.stringify(value));
  return { meta: header, bytes: 0, body };
}
