/** Migrates each bucket, policy, user, group and key once, however often a migration is resumed. */
import type { Item, Migration, MigrationRecords } from './migration-records.ts';

export interface Taking extends Pick<Item, 'kind' | 'name'> {
  /** The item as the source has it. */
  readonly content: unknown;
  /** The form of `content` whose digest release 0.5 stored. */
  readonly formerContent?: unknown;
  /** Why Pileus's own item of that name must stay as it is, if there is one. */
  findConflict(): Promise<string | undefined>;
  /**
   * Can be repeated. A returned text is the reason why the whole item was skipped, and a list names
   * the parts that were skipped.
   */
  apply(): Promise<string | readonly string[]>;
}

const changedNote = 'It changed at the source after it was read. Repeat the change in Pileus.';
const deletedNote = 'It was deleted at the source after it was read. Delete it in Pileus too.';
const revokedNote = 'Its access was revoked at the source, and so it was turned off in Pileus.';

export class ItemLedger {
  private readonly records: MigrationRecords;
  private readonly migration: Migration;
  private readonly items: Map<string, Item>;
  private readonly unseen: Set<string>;

  constructor(records: MigrationRecords, migration: Migration, items: readonly Item[]) {
    this.records = records;
    this.migration = migration;
    this.items = new Map(items.map((item) => [keyOf(item), item]));
    this.unseen = new Set(this.items.keys());
  }

  isTaken(kind: Item['kind'], name: string): boolean {
    return this.items.get(keyOf({ kind, name }))?.state === 'taken';
  }

  /**
   * Whether the source has changed or deleted the item since it was migrated. First pass all items
   * of its kind to `take`.
   */
  isOutdated(kind: Item['kind'], name: string): boolean {
    const key = keyOf({ kind, name });
    return this.unseen.has(key) || this.items.get(key)?.notes.includes(changedNote) === true;
  }

  /** Whether the item had one of these contents when it was migrated. */
  wasOneOf(kind: Item['kind'], name: string, contents: readonly unknown[]): boolean {
    const digest = this.items.get(keyOf({ kind, name }))?.digest;
    return contents.some((content) => this.records.digestOf(content) === digest);
  }

  async take({ kind, name, content, formerContent, findConflict, apply }: Taking): Promise<void> {
    const item = { kind, name, digest: this.records.digestOf(content), notes: [] };
    const known = this.items.get(keyOf(item));
    this.unseen.delete(keyOf(item));
    if (known !== undefined && known.state !== 'started') {
      const digests = [item.digest, this.records.digestOf(formerContent ?? content)];
      if (!digests.includes(known.digest)) await this.note(known, changedNote);
      return;
    }
    const conflict = known === undefined ? await findConflict() : undefined;
    if (conflict === undefined) await this.put({ ...item, state: 'started' });
    const left = conflict ?? (await apply());
    const state = typeof left === 'string' ? 'left' : 'taken';
    await this.put({ ...item, state, notes: [left].flat() });
  }

  leave(kind: Item['kind'], name: string, reason: string): Promise<void> {
    const apply = async () => reason;
    return this.take({ kind, name, content: reason, findConflict: apply, apply });
  }

  /**
   * Passes the outdated items of a kind to `turnOff`, after `take` has seen all items of that kind.
   * `turnOff` returns whether it turned something off; `all` includes the unchanged items too.
   * Access is ended only once, so the operator can grant it again.
   */
  async revoke(
    kind: Item['kind'],
    turnOff: (name: string) => Promise<boolean>,
    { note = revokedNote, repeats = false, all = false } = {},
  ): Promise<void> {
    for (const item of this.items.values()) {
      if (item.kind !== kind || item.state !== 'taken') continue;
      if (!repeats && item.notes.includes(note)) continue;
      if ((all || this.isOutdated(kind, item.name)) && (await turnOff(item.name)))
        await this.note(item, note);
    }
  }

  /** Call this after every item of the source has been passed to `take`. */
  async noteDeletions(): Promise<void> {
    for (const [key, item] of this.items)
      if (this.unseen.has(key)) await this.note(item, deletedNote);
  }

  private async note(item: Item, note: string): Promise<void> {
    if (item.state === 'left' || item.notes.includes(note)) return;
    await this.put({ ...item, notes: [...item.notes, note] });
  }

  private async put(item: Item): Promise<void> {
    await this.records.putItem(this.migration, item);
    this.items.set(keyOf(item), item);
  }
}

const keyOf = ({ kind, name }: Pick<Item, 'kind' | 'name'>): string => `${kind} ${name}`;
