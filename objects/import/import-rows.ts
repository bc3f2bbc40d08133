/** What an import stores about itself (docs/formats/import.md). */
import { type Static, Type } from 'typebox';
import type { RowRef } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import { checked, typedRow } from '../rows/typed-row.ts';

/** System fields of a container: its last import, and that import's ID while it is active. */
export const importField = 'import';

export const importTable = 'object-import';

const Config = Type.Object({
  id: Type.String(),
  source: Type.String(),
  bucket: Type.String(),
  state: Type.Enum(['active', 'completed', 'cancelled']),
  hasVersions: Type.Boolean(),
  /** 0 for no limit. */
  bytesPerSecond: Type.Number(),
  /** Keeps comparing with the source instead of completing. */
  follows: Type.Boolean(),
  /** When the restore of a backup began. Every local write is later. */
  restoredUs: Type.Optional(Type.Number()),
  /** When `finish` was last run. No pass that began earlier completes the import. */
  finishedUs: Type.Optional(Type.Number()),
});
export type ImportConfig = Static<typeof Config>;

const PassCounts = Type.Object({
  /** Release 0.5 stored neither this nor `keys`. */
  startedUs: Type.Optional(Type.Number()),
  keys: Type.Optional(Type.Number()),
  /** The number of the source's objects, versions and delete markers. */
  objects: Type.Number(),
  bytes: Type.Number(),
  /** The number of differences that were copied, updated or removed. */
  differences: Type.Number(),
  /** Counts what was overwritten or deleted by clients of Pileus. */
  superseded: Type.Number(),
  failed: Type.Number(),
  failures: Type.Array(Type.Object({ name: Type.String(), reason: Type.String() })),
});
export type PassCounts = Static<typeof PassCounts>;

const Progress = Type.Object({
  id: Type.String(),
  account: Type.String(),
  container: Type.String(),
  holder: Type.String(),
  phase: Type.Enum(['counting', 'copying', 'comparing', 'verifying']),
  /** The pass has finished the names up to this name. */
  cursor: Type.String(),
  pass: PassCounts,
  lastPass: PassCounts,
  /** Since when both sides are verified and have not differed. */
  verifiedUs: Type.Optional(Type.Number()),
  /** Consecutive passes in which a key failed. */
  failedPasses: Type.Number(),
  transferredBytes: Type.Number(),
  /** Why the pass is stalled; empty if it is not. */
  error: Type.String(),
  /** `error` ends by itself when the source is back. */
  isOutage: Type.Optional(Type.Boolean()),
  updatedUs: Type.Number(),
});
export type ImportProgress = Static<typeof Progress>;

export const progressRow = typedRow('i', Progress);
export const progressRows = { table: importTable, partition: 'progress' };
export const progressRef = ({ id }: Container): RowRef => ({ ...progressRows, sort: id });

export const configOf = ({ system }: Pick<Container, 'system'>): ImportConfig =>
  checked(Config, JSON.parse(system[importField] ?? 'null'));

export const emptyPassCounts = (): PassCounts => ({
  objects: 0,
  bytes: 0,
  differences: 0,
  superseded: 0,
  failed: 0,
  failures: [],
});

/** The row may be absent, or left by an earlier import. */
export function progressOf(
  container: Container,
  row: { readonly meta: Buffer } | undefined,
): ImportProgress {
  const { id } = configOf(container);
  const stored = row && progressRow.decode(row);
  if (stored?.id === id) return stored;
  return {
    id,
    account: container.account,
    container: container.name,
    holder: '',
    phase: 'counting',
    cursor: '',
    pass: emptyPassCounts(),
    lastPass: emptyPassCounts(),
    failedPasses: 0,
    transferredBytes: 0,
    error: '',
    updatedUs: container.modifiedUs,
  };
}
