/** The outcome of the last comparison of each copy with each peer, and where one can resume. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { isFailure, messageOf } from '#common';
import { type Container, createRecords, type ObjectContext, regionsOf } from '#objects';
import { getRegions, peersOf } from '#objects/for-replicator';
import type { CopyPair } from './compare-names.ts';

const ComparisonEntry = Type.Object({
  /** When the last complete comparison began. */
  verifiedAtUs: Type.Optional(Type.Number()),
  /** When the regular comparison that is under way began. */
  auditSinceUs: Type.Optional(Type.Number()),
  /** `position` is set if only that page of a regular comparison failed. */
  failure: Type.Optional(
    Type.Object({ reason: Type.String(), position: Type.Optional(Type.String()) }),
  ),
  /** A refill has left the bucket out, so the peer may lack anything. */
  owesRefill: Type.Optional(Type.Boolean()),
  /** The peer has all names before `position`. The cursor is void once `scope` has changed. */
  cursor: Type.Optional(
    Type.Object({
      scope: Type.String(),
      position: Type.String(),
      differences: Type.Integer(),
      sinceUs: Type.Number(),
      savedUs: Type.Number(),
    }),
  ),
});
export type ComparisonEntry = Static<typeof ComparisonEntry>;
type EntryChange = {
  readonly [Field in keyof ComparisonEntry]?: ComparisonEntry[Field] | undefined;
};

const logKey = { kind: 'region-comparison', owner: '' };
/** How soon the sender learns of a comparison that another member ran. */
const refreshMs = 60_000;
const pageEntries = 1_000;
const reasonLengthMax = 200;

const nameOf = ({ container, to }: CopyPair): string => `${getRegions(container).self} ${to.tag}`;

export const parseEntry = (text = '{}'): ComparisonEntry =>
  Value.Parse(ComparisonEntry, JSON.parse(text));

export const reasonOf = (error: unknown): string =>
  (isFailure(error) ? error.sentence : messageOf(error)).slice(0, reasonLengthMax);

/** A lost link or work in progress only postpones a comparison. */
export const isPostponed = (error: unknown): boolean =>
  isFailure(error) &&
  (['region-unreachable', 'region-rolled-back'].includes(error.code) ||
    error.facts.isDeferred === true);

export class ComparisonLog {
  private readonly context: ObjectContext;
  private entries = new Map<string, ComparisonEntry>();
  private readAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: ObjectContext) {
    this.context = context;
  }

  /** As of the last `refresh`, and of this process's own changes. */
  cached(pair: CopyPair): ComparisonEntry {
    return this.entries.get(nameOf(pair)) ?? {};
  }

  async read(pair: CopyPair): Promise<ComparisonEntry> {
    return parseEntry(await createRecords(this.context).find({ ...logKey, name: nameOf(pair) }));
  }

  /** The log is auxiliary, so a change that cannot be stored still counts in this process. */
  async change(pair: CopyPair, change: EntryChange): Promise<void> {
    const name = nameOf(pair);
    const changed = (entry: ComparisonEntry) => JSON.stringify({ ...entry, ...change });
    await createRecords(this.context)
      .update({ ...logKey, name }, (text) => changed(parseEntry(text)), { frees: true })
      .catch((err: unknown) => {
        if (!isFailure(err)) throw err;
        this.context.log.warn({ err, copies: name }, 'cannot store the state of a comparison');
      });
    this.entries.set(name, parseEntry(changed(this.cached(pair))));
  }

  async refresh(): Promise<void> {
    const nowMs = this.context.clock.monotonicMs();
    if (nowMs - this.readAtMs < refreshMs) return;
    const before = new Map(this.entries);
    const entries = new Map<string, ComparisonEntry>();
    for await (const { name, text } of this.all()) entries.set(name, parseEntry(text));
    for (const [name, entry] of this.entries)
      if (entry !== before.get(name)) entries.set(name, entry);
    [this.entries, this.readAtMs] = [entries, nowMs];
  }

  /** Deletes the entries of all other copies. */
  async retain(containers: readonly Container[]): Promise<void> {
    const live = new Set(
      containers.flatMap((container) => {
        const regions = regionsOf(container);
        return regions ? peersOf(regions).map((to) => nameOf({ container, to })) : [];
      }),
    );
    for await (const { name } of this.all())
      if (!live.has(name))
        await createRecords(this.context).update({ ...logKey, name }, () => undefined);
  }

  private async *all(): AsyncIterable<{ readonly name: string; readonly text: string }> {
    for (let after = ''; ;) {
      const page = await createRecords(this.context).list(logKey, { after, limit: pageEntries });
      yield* page.entries;
      if (!page.more) return;
      after = page.entries.at(-1)?.name ?? after;
    }
  }
}
