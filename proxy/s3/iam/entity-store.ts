/** Stores a project's users, groups, roles or policies by case-insensitive name. */
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import type { Page, Records } from '#objects';
import { IamFailure } from './iam-failure.ts';

const pageRows = 1_000;

export interface PageOptions {
  /** The `next` of the previous page. */
  readonly after?: string;
  readonly limit: number;
}

export interface EntityStoreOptions<S extends TSchema> {
  readonly records: Records;
  readonly kind: string;
  /** The entity's name in error messages. */
  readonly word: string;
  readonly schema: S;
}

/** `next` is the marker of the following page. */
export interface EntityPage<E> extends Page<E> {
  readonly next?: string;
}

export class EntityStore<S extends TSchema> {
  private readonly options: EntityStoreOptions<S>;

  constructor(options: EntityStoreOptions<S>) {
    this.options = options;
  }

  async find(account: string, name: string): Promise<Static<S> | undefined> {
    return this.parse(await this.options.records.find(await this.recordKey(account, name)));
  }

  async get(account: string, name: string): Promise<Static<S>> {
    return (await this.find(account, name)) ?? this.missing(name);
  }

  async list(owner: string, options: PageOptions): Promise<EntityPage<Static<S>>> {
    const page = await this.options.records.list({ kind: this.options.kind, owner }, options);
    const next = page.more ? page.entries.at(-1)?.name : undefined;
    const entries = page.entries.flatMap(({ text }) => this.parse(text) ?? []);
    return { entries, more: page.more, ...(next === undefined ? {} : { next }) };
  }

  async *all(owner: string): AsyncGenerator<Static<S>, void, undefined> {
    let after: string | undefined;
    for (;;) {
      const options = { limit: pageRows, ...(after === undefined ? {} : { after }) };
      const page = await this.options.records.list({ kind: this.options.kind, owner }, options);
      for (const { text } of page.entries) {
        const entity = this.parse(text);
        if (entity !== undefined) yield entity;
      }
      after = page.entries.at(-1)?.name;
      if (!page.more || after === undefined) return;
    }
  }

  async create(account: string, name: string, entity: Static<S>): Promise<void> {
    await this.update(account, name, (present) => {
      if (present === undefined) return entity;
      throw new IamFailure(
        'EntityAlreadyExists',
        `${this.options.word} with name ${name} already exists.`,
      );
    });
  }

  /** Atomically; `next` may throw to refuse. */
  async change(
    account: string,
    name: string,
    next: (present: Static<S>) => Static<S>,
  ): Promise<void> {
    await this.update(account, name, (present) =>
      present === undefined ? this.missing(name) : next(present),
    );
  }

  /** `check` may throw to prevent the deletion. */
  async remove(account: string, name: string, check: (present: Static<S>) => void): Promise<void> {
    await this.update(account, name, (present) => {
      if (present === undefined) return this.missing(name);
      check(present);
      return undefined;
    });
  }

  private async update(
    account: string,
    name: string,
    next: (present: Static<S> | undefined) => Static<S> | undefined,
  ): Promise<void> {
    await this.options.records.update(await this.recordKey(account, name), (text) => {
      const entity = next(this.parse(text));
      return entity === undefined ? undefined : JSON.stringify(entity);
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

  private parse(text: string | undefined): Static<S> | undefined {
    return text === undefined ? undefined : Value.Parse(this.options.schema, JSON.parse(text));
  }
}
