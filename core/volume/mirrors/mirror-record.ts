/**
 * The copy of a mirror's row that the storage keeps beside the data, so that a database restore
 * does not change its role (docs/formats/control-record.md).
 */
import Type, { type Static } from 'typebox';

const textOrNull = Type.Union([Type.String(), Type.Null()]);

export const mirrorRecord = Type.Object({
  revision: Type.Number(),
  /** A tombstone: replication has ended, and the volume was kept here or deleted by its user. */
  is_removed: Type.Boolean(),
  role: Type.Enum(['primary', 'demoting', 'yielding', 'secondary', 'promoting', 'ended']),
  peer: Type.String(),
  peer_id: textOrNull,
  replaces: textOrNull,
  is_origin: Type.Number(),
  term: Type.Number(),
  fork_order: Type.Number(),
  pin: textOrNull,
  pin_at_us: Type.Number(),
  next_pin: textOrNull,
  next_at_us: Type.Number(),
  /** The volume with its type and group. Null once the volume is deleted. */
  volume_json: textOrNull,
});
export type MirrorRecord = Static<typeof mirrorRecord>;

export interface MirrorRecords {
  find(id: string): Promise<MirrorRecord | undefined>;
  /** Undefined from `change` keeps the record. */
  update(
    id: string,
    change: (present: MirrorRecord | undefined) => MirrorRecord | undefined,
  ): Promise<void>;
  delete(id: string): Promise<void>;
}

/** The fields that a row and its record have in common. */
export function stateOf(source: Omit<MirrorRecord, 'revision' | 'is_removed' | 'volume_json'>) {
  const { role, peer, peer_id, replaces, is_origin, term } = source;
  const { fork_order, pin, pin_at_us, next_pin, next_at_us } = source;
  const pins = { fork_order, pin, pin_at_us, next_pin, next_at_us };
  return { role, peer, peer_id, replaces, is_origin, term, ...pins };
}

/** The rounds of an idle volume advance only `pin_at_us`, which is not worth a write. */
export const isSameRecord = (one: MirrorRecord, other: MirrorRecord): boolean =>
  JSON.stringify(significant(one)) === JSON.stringify(significant(other));

const significant = (record: MirrorRecord) => [
  { ...stateOf(record), pin_at_us: 0 },
  record.is_removed,
  record.volume_json,
];
