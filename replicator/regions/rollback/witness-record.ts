/**
 * What a region stores to notice that it or a peer was rolled back (../DESIGN.md). Pure.
 *
 * Each pair of regions has a lineage in each direction, and each side stores the positions that it
 * has seen of the other. A region that lacks one of them begins a new epoch. Its refill with each
 * peer then passes through these stages:
 *
 *  1. `awaiting`: the peer compares what it has with this region.
 *  2. `forwarding`: once no peer is awaited, this region runs its own comparisons. It may have
 *     received writes of its own from one peer that another never had.
 *  3. `done`.
 *
 * Invariant: a lineage advances only together with a check of that peer's testimony. Progress after
 * a rollback therefore cannot hide the rollback, even if a snapshot with memory resumes the same
 * run.
 */
import { type Static, Type } from 'typebox';
import {
  advance,
  emptyLineage,
  headOf,
  includes,
  type Lineage,
  mergePositions,
  resumeAfter,
} from '#common/time/lineage';

const text = Type.String({ maxLength: 100 });
const Position = Type.Object({ run: text, count: Type.Integer({ minimum: 0 }) });
/** When the last few rollbacks were noticed, by this region's clock, oldest first. */
const times = Type.Array(Type.Number());

const Pair = Type.Object({
  lineage: Type.Unsafe<Lineage>(Type.Object({ runs: Type.Array(Position), since: Type.Integer() })),
  /** When the lineage last advanced. */
  advancedAtUs: Type.Number(),
  stage: Type.Enum(['awaiting', 'forwarding', 'done']),
  /** The peer's positions, highest first. */
  seen: Type.Array(Position),
  peer: Type.Object({ epoch: text, isRefilling: Type.Boolean(), rollbacksAtUs: times }),
  /** The peer's last epoch in which this region has refilled it. */
  refilled: text,
  /** Why this region's last comparison for a refill failed, or empty. */
  error: Type.String(),
  /** By kind, when the last successful comparison of all resources began. */
  verifiedAtUs: Type.Record(Type.String(), Type.Number()),
});
export type Pair = Static<typeof Pair>;

export const WitnessRecord = Type.Object({
  revision: Type.Integer(),
  epoch: text,
  rollbacksAtUs: times,
  /** See `LocalRegion`. */
  wentBackToUs: Type.Number(),
  /** By `pairKey`. */
  pairs: Type.Record(Type.String(), Pair),
});
export type WitnessRecord = Static<typeof WitnessRecord>;

/** What one region tells another in each heartbeat and witnessed call. */
export const Testimony = Type.Object({
  /** The sending region's `pairKey`. */
  pair: text,
  epoch: text,
  isRefilling: Type.Boolean(),
  head: Type.Optional(Position),
  seen: Type.Array(Position, { maxItems: 16 }),
  refilled: text,
});
export type Testimony = Static<typeof Testimony>;

export interface Hearing {
  readonly key: string;
  /** The keys of all joined peers. */
  readonly keys: readonly string[];
  readonly nowUs: number;
  /** The epoch and run that begin if this region turns out to be rolled back. */
  readonly newEpoch: string;
}

const rollbacksMax = 3;

export const emptyRecord: WitnessRecord = {
  revision: 0,
  epoch: '',
  rollbacksAtUs: [],
  wentBackToUs: 0,
  pairs: {},
};

const newPair: Pair = {
  lineage: emptyLineage,
  advancedAtUs: 0,
  stage: 'done',
  seen: [],
  peer: { epoch: '', isRefilling: false, rollbacksAtUs: [] },
  refilled: '',
  error: '',
  verifiedAtUs: {},
};

/** A region that joins again has a new ID, so both of its lineages with each peer restart. */
export const pairKey = (selfId: string, peerId: string): string => `${selfId} ${peerId}`;

export const pairOf = (record: WitnessRecord, key: string): Pair => record.pairs[key] ?? newPair;

export function withPair(
  record: WitnessRecord,
  key: string,
  change: (pair: Pair) => Partial<Pair>,
): WitnessRecord {
  const pair = pairOf(record, key);
  return { ...record, pairs: { ...record.pairs, [key]: { ...pair, ...change(pair) } } };
}

export function testimonyOf(record: WitnessRecord, key: string): Testimony {
  const { lineage, stage, seen, refilled } = pairOf(record, key);
  const head = headOf(lineage);
  const isRefilling = stage !== 'done';
  return { pair: key, epoch: record.epoch, isRefilling, ...(head && { head }), seen, refilled };
}

export const withNextPosition = (
  record: WitnessRecord,
  key: string,
  { run, nowUs }: { readonly run: string; readonly nowUs: number },
): WitnessRecord =>
  withPair(record, key, ({ lineage }) => ({ lineage: advance(lineage, run), advancedAtUs: nowUs }));

/** Checks this region against a peer's testimony, and stores what the peer says of itself. */
export function hear(record: WitnessRecord, testimony: Testimony, hearing: Hearing): WitnessRecord {
  const checked = checkOwnLineage(record, testimony, hearing);
  return withPair(checked, hearing.key, (pair) => ({
    ...followPeer(pair, testimony, hearing.nowUs),
    stage:
      pair.stage === 'awaiting' && testimony.refilled === checked.epoch ? 'forwarding' : pair.stage,
  }));
}

function checkOwnLineage(
  record: WitnessRecord,
  { seen }: Testimony,
  { key, keys, nowUs, newEpoch }: Hearing,
): WitnessRecord {
  const lost = seen.find((position) => !includes(pairOf(record, key).lineage, position));
  if (lost === undefined) return record;
  const rollbacksAtUs = [...record.rollbacksAtUs, nowUs].slice(-rollbacksMax);
  // The pair's last position precedes the snapshot. An unfinished refill may reach further back.
  const isRefilling = keys.some((each) => pairOf(record, each).stage !== 'done');
  const lastUs = Math.max(1, pairOf(record, key).advancedAtUs);
  const wentBackToUs = isRefilling ? Math.min(lastUs, record.wentBackToUs) : lastUs;
  let next = { ...record, epoch: newEpoch, rollbacksAtUs, wentBackToUs };
  // All lineages resume, so that the other peers do not report the same rollback again.
  for (const each of new Set([key, ...keys]))
    next = withPair(next, each, ({ lineage }) => ({
      lineage: resumeAfter(lineage, each === key ? lost : { ...lost, count: 0 }, newEpoch),
      stage: 'awaiting',
      error: '',
    }));
  return next;
}

/** Testimonies may arrive out of order. A new epoch always comes with a higher position. */
function followPeer({ seen, peer }: Pair, testimony: Testimony, nowUs: number): Partial<Pair> {
  const { epoch, isRefilling, head } = testimony;
  const heads = head === undefined ? [] : [head];
  if (epoch === peer.epoch)
    return {
      seen: mergePositions(seen, heads),
      peer: { ...peer, isRefilling: peer.isRefilling && isRefilling },
    };
  if ((head?.count ?? 0) <= (seen[0]?.count ?? -1)) return {};
  const rollbacksAtUs = [...peer.rollbacksAtUs, ...(isRefilling ? [nowUs] : [])];
  return {
    seen: heads,
    peer: { epoch, isRefilling, rollbacksAtUs: rollbacksAtUs.slice(-rollbacksMax) },
    error: '',
  };
}
