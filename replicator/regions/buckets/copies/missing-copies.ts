/**
 * The copies that a bucket asked for and lacks, and the index of such buckets.
 *
 * The container's row is authoritative. An entry of the index only says where to look, so a stale
 * entry is harmless, and the bucket's upkeep adds an entry that a crash prevented.
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Container, type ContainerName, createRecords, regionsOf } from '#objects';
import {
  type BucketRegions,
  defaultPolicy,
  type RegionCopy,
  type SharedRegionState,
} from '#objects/for-replicator';
import type { BucketSite } from '../bucket-calls.ts';
import { isLost } from '../bucket-settings.ts';

const Note = Type.Object({
  /** A container of the same account that has segments or archived versions in this container. */
  segmentsOf: Type.Optional(Type.String()),
  /** Why the last attempt to add the copies failed. */
  error: Type.Optional(Type.String()),
});
export type Note = Static<typeof Note>;

export interface IndexEntry extends ContainerName {
  readonly note: Note;
}

const indexKey = { kind: 'under-replicated', owner: '' };

export const pathOf = ({ account, name }: ContainerName): string => `${account}/${name}`;

export const joinedNames = ({ link }: BucketSite): string[] =>
  [link.self(), ...link.peers()].map(({ name }) => name);

/** The bucket's copies without those of removed regions, which become `missing`. */
export function withoutLost(
  site: BucketSite,
  { policy, copies: all, awaited, missing = [], filling = [] }: SharedRegionState,
): { copies: RegionCopy[]; awaited: string[]; missing: string[]; filling: string[] } {
  const copies = all.filter((copy) => !isLost(site, copy));
  // After a rollback of its home, a bucket can have a copy that its policy does not ask for.
  const asked = policy === defaultPolicy ? [] : all;
  const lost = asked.filter((copy) => isLost(site, copy) && !copy.isLeaving);
  const isLeft = (tag: string) => copies.some((copy) => copy.tag === tag);
  return {
    copies,
    awaited: awaited.filter(isLeft),
    missing: [...new Set([...missing, ...lost.map(({ region }) => region)])],
    filling: filling.filter(isLeft),
  };
}

/** The joined regions in which the container has a copy that stays. */
export function regionNamesOf(site: BucketSite, container: Container): string[] {
  const regions = regionsOf(container);
  if (regions === undefined) return [site.link.self().name];
  return withoutLost(site, regions).copies.flatMap((copy) => (copy.isLeaving ? [] : copy.region));
}

export function missingOf(site: BucketSite, container: Container): string[] {
  const regions = regionsOf(container);
  return regions === undefined ? [] : withoutLost(site, regions).missing;
}

/** The regions whose copies are new, and do not have everything yet. */
export const fillingOf = ({ copies, filling = [] }: BucketRegions): string[] =>
  copies.flatMap(({ tag, region, isLeaving }) =>
    filling.includes(tag) && !isLeaving ? region : [],
  );

export class UnderReplicatedIndex {
  private readonly site: BucketSite;
  private readonly records: ReturnType<typeof createRecords>;

  constructor(site: BucketSite) {
    this.site = site;
    this.records = createRecords(site.context);
  }

  count(): Promise<number> {
    return this.records.count(indexKey);
  }

  async list(after: string, limit: number): Promise<IndexEntry[]> {
    const { entries } = await this.records.list(indexKey, { after, limit });
    return entries.map(({ name: path, text }) => {
      const cut = path.indexOf('/');
      return { account: path.slice(0, cut), name: path.slice(cut + 1), note: parseNote(text) };
    });
  }

  async find(named: ContainerName): Promise<Note | undefined> {
    const text = await this.records.find({ ...indexKey, name: pathOf(named) });
    return text === undefined ? undefined : parseNote(text);
  }

  /** Adds the entry, or changes its note. */
  async note(named: ContainerName, change: (present: Note) => Note): Promise<void> {
    const next = (text = '{}') => JSON.stringify(change(parseNote(text)));
    const key = { ...indexKey, name: pathOf(named) };
    const present = await this.records.find(key);
    if (present !== next(present)) await this.records.update(key, next, { frees: true });
  }

  /** The operator has changed the bucket's regions. */
  async clearNote(named: ContainerName): Promise<void> {
    if ((await this.find(named)) !== undefined) await this.note(named, () => ({}));
  }

  async drop(named: ContainerName): Promise<void> {
    if ((await this.find(named)) !== undefined)
      await this.records.update({ ...indexKey, name: pathOf(named) }, () => undefined);
  }

  /** Adds a bucket that lacks a copy. The entry stays until the new copy is complete. */
  async addIfMissing(container: Container): Promise<void> {
    if (missingOf(this.site, container).length > 0) await this.note(container, (note) => note);
  }

  /** For the bucket's upkeep, which runs again after every change of its row. */
  async follow(container: Container): Promise<void> {
    const isWhole =
      regionsOf(container)?.filling?.length === 0 && missingOf(this.site, container).length === 0;
    if (!isWhole) return await this.addIfMissing(container);
    const note = await this.find(container);
    if (note !== undefined && note.segmentsOf === undefined) await this.drop(container);
  }
}

const parseNote = (text: string): Note => Value.Parse(Note, JSON.parse(text));
