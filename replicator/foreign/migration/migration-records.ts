/** What a migration stores about itself (docs/formats/import.md). */
import { createHmac } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { ObjectService } from '#objects';

/** The last comparison of the imports with the source's own counts. */
const Comparison = Type.Object({
  /** When the common last pass began. */
  lastPassUs: Type.Number(),
  /** The number of buckets that differ, of which `differences` has the first few. */
  differing: Type.Number(),
  differences: Type.Array(
    Type.Object({
      bucket: Type.String(),
      unit: Type.Enum(['keys', 'versions']),
      listed: Type.Number(),
      counted: Type.Optional(Type.Number()),
    }),
  ),
  others: Type.Optional(Type.Object({ count: Type.Number(), examples: Type.Array(Type.String()) })),
});
export type Comparison = Static<typeof Comparison>;

const Migration = Type.Object({
  version: Type.Literal(1),
  id: Type.String(),
  /** The URL or the folder. */
  source: Type.String(),
  account: Type.String(),
  state: Type.Enum(['configuring', 'importing', 'completed', 'cancelled']),
  follows: Type.Boolean(),
  /** The limit for each bucket; 0 for no limit. */
  bytesPerSecond: Type.Number(),
  startedUs: Type.Number(),
  /** Why the migration is stalled; empty if it is not. */
  error: Type.String(),
  comparison: Type.Optional(Comparison),
  /** The operator lets the migration complete although the counts differ. */
  acceptsCounts: Type.Optional(Type.Boolean()),
  /** The decision to complete, which precedes the end of the first import. */
  isDecided: Type.Optional(Type.Boolean()),
});
export type Migration = Static<typeof Migration>;

export const itemKinds = ['bucket', 'policy', 'user', 'group', 'service account'] as const;

const Item = Type.Object({
  kind: Type.Enum(itemKinds),
  name: Type.String(),
  /**
   * `started`: Pileus had nothing of that name, so whatever has the name now is the migration's.
   */
  state: Type.Enum(['started', 'taken', 'left']),
  /** A digest of what the source had, to notice later changes. */
  digest: Type.String(),
  /** Why the item was skipped, or which parts of it were. */
  notes: Type.Array(Type.String()),
});
export type Item = Static<typeof Item>;

const ownKey = { kind: 'migration', owner: 'minio', name: 'last' };

export const isActive = ({ state }: Pick<Migration, 'state'>): boolean =>
  state === 'configuring' || state === 'importing';

export class MigrationRecords {
  private readonly records: ObjectService['records'];
  private readonly secret: Buffer;

  constructor(records: ObjectService['records'], secret: Buffer) {
    this.records = records;
    this.secret = secret;
  }

  async find(): Promise<Migration | undefined> {
    return decode(await this.records.find(ownKey));
  }

  /** `change` may run again, and throws to refuse. */
  async update(change: (present: Migration | undefined) => Migration | undefined): Promise<void> {
    await this.records.update(ownKey, (text) => JSON.stringify(change(decode(text))));
  }

  async items({ id }: Migration): Promise<Item[]> {
    const items: Item[] = [];
    const of = { kind: 'migration-item', owner: id };
    for (let [after, more] = ['', true]; more;) {
      const page = await this.records.list(of, { ...(after && { after }), limit: 1_000 });
      for (const { text } of page.entries) items.push(Value.Parse(Item, JSON.parse(text)));
      [after, more] = [page.entries.at(-1)?.name ?? after, page.more];
    }
    return items;
  }

  putItem({ id }: Migration, item: Item): Promise<void> {
    const key = { kind: 'migration-item', owner: id, name: `${item.kind} ${item.name}` };
    return this.records.put(key, JSON.stringify(item));
  }

  /** The digest is keyed, because an item may hold a password that could be guessed. */
  digestOf(value: unknown): string {
    return createHmac('sha256', this.secret).update(JSON.stringify(value)).digest('base64url');
  }
}

const decode = (text: string | undefined): Migration | undefined =>
  text === undefined ? undefined : Value.Parse(Migration, JSON.parse(text));
