/** Stores a project's users, groups, roles or policies by case-insensitive name. */
import type { Page, Records } from '#objects';
import { IamFailure } from './iam-failure.ts';
import type { Sharing, SharingRecords } from './sharing-records.ts';

const pageRows = 1_000;

export interface PageOptions {
  /** The `next` of the previous page. */
  readonly after?: string;
  readonly limit: number;
}

interface Entity {
  readonly id: string;
  readonly revision?: number;
  readonly shared?: Sharing;
}

/** The limit for each kind in one account. No quota counts their records. */
const entitiesMax = 5_000;

export interface EntityStoreOptions<E extends Entity> {
  readonly records: Records;
  readonly sharing: SharingRecords;
  readonly kind: string;
  /** The entity's name in error messages. */
  readonly word: string;
  check(value: unknown): E;
}

/** `next` is the marker of the following page. */
export interface EntityPage<E> extends Page<E> {
  readonly next?: string;
}

export class EntityStore<E extends Entity> {
  private readonly options: EntityStoreOptions<E>;

  constructor(options: EntityStoreOptions<E>) {
    this.options = options;
  }

  async find(account: string, name: string): Promise<E | undefined> {
    const text = await this.options.records.find(await this.recordKey(account, name));
    return text === undefined ? undefined : this.parse(text);
  }

  /** `name` is the last known name. The entity may have been renamed since. */
  async findById(
    account: string,
    { id, name }: Record<'id' | 'name', string>,
  ): Promise<E | undefined> {
    const named = await this.find(account, name);
    if (named?.id === id) return named;
    for await (const entity of this.all(account)) if (entity.id === id) return entity;
    return undefined;
  }

  async get(account: string, name: string): Promise<E> {
    return (await this.find(account, name)) ?? this.missing(name);
  }

  async list(owner: string, options: PageOptions): Promise<EntityPage<E>> {
    const page = await this.options.records.list({ kind: this.options.kind, owner }, options);
    const next = page.more ? page.entries.at(-1)?.name : undefined;
    const entries = page.entries.map(({ text }) => this.parse(text));
    return { entries, more: page.more, ...(next === undefined ? {} : { next }) };
  }

  async *all(owner: string): AsyncGenerator<E, void, undefined> {
    let after: string | undefined;
    for (;;) {
      const options = { limit: pageRows, ...(after === undefined ? {} : { after }) };
      const page = await this.options.records.list({ kind: this.options.kind, owner }, options);
      for (const { text } of page.entries) yield this.parse(text);
      after = page.entries.at(-1)?.name;
      if (!page.more || after === undefined) return;
    }
  }

  /** Concurrent requests can exceed the limit by their number. */
  async create(account: string, name: string, entity: E): Promise<void> {
    const { records, kind, word } = this.options;
    if ((await records.count({ kind, owner: account })) >= entitiesMax)
      throw new IamFailure(
        'LimitExceeded',
        `${word} with name ${name} cannot be created: the account has ${entitiesMax} already. Delete unused ones.`,
      );
    await this.insert(account, name, entity);
  }

  /** Returns the entity of that name, which a concurrent request may have created. */
  async findOrCreate(account: string, name: string, entity: E): Promise<E> {
    const present = await this.find(account, name);
    if (present !== undefined) return present;
    try {
      await this.create(account, name, entity);
      return entity;
    } catch (error) {
      if (!(error instanceof IamFailure) || error.iamCode !== 'EntityAlreadyExists') throw error;
      return this.get(account, name);
    }
  }

  /** Also begins a rename, which adds no entity. */
  async insert(account: string, name: string, entity: E): Promise<void> {
    await this.update(account, name, (present) => {
      if (present === undefined) return entity;
      throw new IamFailure(
        'EntityAlreadyExists',
        `${this.options.word} with name ${name} already exists.`,
      );
    });
  }

  /** Atomically; `next` may throw to refuse. */
  async change(account: string, name: string, next: (present: E) => E): Promise<void> {
    await this.update(account, name, (present) =>
      present === undefined ? this.missing(name) : next(present),
    );
  }

  /** `check` may throw to prevent the deletion. The deletion of a shared entity is noted first. */
  async remove(account: string, name: string, check: (present: E) => void): Promise<void> {
    const { sharing } = this.options;
    let noted: string | undefined;
    for (;;) {
      let unnoted: string | undefined;
      await this.update(account, name, (present) => {
        if (present === undefined) return this.missing(name);
        check(present);
        unnoted = present.shared === undefined || present.id === noted ? undefined : present.id;
        if (present.id !== noted) noted = undefined;
        return unnoted === undefined ? undefined : present;
      });
      if (unnoted === undefined) break;
      noted = unnoted;
      await sharing.noteDeletion(account, noted, 'begun');
    }
    if (noted !== undefined) await sharing.noteDeletion(account, noted, 'done');
  }

  /** Ends a rename. In a joined region the sharing of IAM may have removed the record already. */
  async removeFormer(account: string, name: string, id: string): Promise<void> {
    await this.update(account, name, (present) => (present?.id === id ? undefined : present));
  }

  parse(text: string): E {
    return this.options.check(JSON.parse(text));
  }

  private async update(
    account: string,
    name: string,
    next: (present: E | undefined) => E | undefined,
  ): Promise<void> {
    await this.options.records.update(await this.recordKey(account, name), (text) => {
      const present = text === undefined ? undefined : this.parse(text);
      const entity = next(present);
      if (entity === present) return text;
      return entity && JSON.stringify({ ...entity, revision: (present?.revision ?? 0) + 1 });
    });
  }

  private missing(name: string): never {
    const { word } = this.options;
    throw new IamFailure(
      'NoSuchEntity',
      `The ${word.toLowerCase()} with name ${name} cannot be found.`,
    );
  }

  /** Earlier releases keyed records by the exact name. Those records stay under that key. */
  private async recordKey(owner: string, name: string) {
    const { kind, records } = this.options;
    const lower = name.toLowerCase();
    if (lower !== name && (await records.find({ kind, owner, name })) !== undefined)
      return { kind, owner, name };
    return { kind, owner, name: lower };
  }
}
