/** Garbage collection's persistent state (docs/formats/line-file.md). Times are running time. */
import { type Static, Type } from 'typebox';

const File = Type.Object({
  name: Type.String({ pattern: '^\\d+-\\d+$' }),
  lines: Type.Number(),
  bytes: Type.Number(),
  checksum: Type.Number(),
});
export type ScratchFile = Static<typeof File>;

/** A sorted file. Its level is the number of merges that its lines went through. */
const Run = Type.Object({ file: File, level: Type.Number() });
export type Run = Static<typeof Run>;

const RowPosition = Type.Object({
  table: Type.String(),
  partition: Type.String(),
  hash: Type.Number(),
  /** The last row that was read; absent when the partition key is finished. */
  sort: Type.Optional(Type.String()),
});
export type RowPosition = Static<typeof RowPosition>;

const PassState = Type.Object({
  phase: Type.Enum(['list', 'mark', 'judge', 'sweep']),
  startedMs: Type.Number(),
  /** When the first row was read. */
  markedMs: Type.Number(),
  /** Counts blobs and live rows. The total is an estimate. */
  done: Type.Number(),
  total: Type.Number(),
  blobAfter: Type.Optional(Type.Object({ id: Type.String(), hash: Type.Number() })),
  rowAfter: Type.Optional(RowPosition),
  /** False if the previous pass's tombstones were still queued, to avoid queueing them twice. */
  queuesTombstones: Type.Boolean(),
  blobRuns: Type.Array(Run),
  ownerRuns: Type.Array(Run),
  /** For `reclaimShareMax`; a journal counts as one blob. */
  judgedCount: Type.Number(),
  dueCount: Type.Number(),
  /** Owners that were missing in two consecutive passes. */
  goneOwners: Type.Optional(File),
  /** The processed lines of `due` and of `goneOwners`. */
  sweptBlobs: Type.Number(),
  sweptOwners: Type.Number(),
});
export type PassState = Static<typeof PassState>;

export const CollectorState = Type.Object({
  /** Identifies the last pass that began. The devices store it too. */
  epoch: Type.Number(),
  runningMs: Type.Number(),
  /** The files do not match the devices, so the confirmations in them do not count. */
  isStale: Type.Boolean(),
  suspects: Type.Optional(File),
  /** Suspects that may be deleted. */
  due: Type.Optional(File),
  /** Owners that rows refer to, but that the last pass did not find. */
  missingOwners: Type.Optional(File),
  tombstones: Type.Array(Type.Object({ file: File, count: Type.Number(), seenMs: Type.Number() })),
  pass: Type.Optional(PassState),
});
export type CollectorState = Static<typeof CollectorState>;

export const emptyState = (): CollectorState => ({
  epoch: 0,
  runningMs: 0,
  isStale: false,
  tombstones: [],
});

export function filesOf(state: CollectorState): ScratchFile[] {
  const { suspects, due, missingOwners, tombstones, pass } = state;
  const listed = [...tombstones, ...(pass?.blobRuns ?? []), ...(pass?.ownerRuns ?? [])];
  const single = [suspects, due, missingOwners, pass?.goneOwners];
  return [...single.flatMap((file) => file ?? []), ...listed.map(({ file }) => file)];
}

/** Drops a damaged or lost file, and the pass if it depends on it. */
export function dropFile(state: CollectorState, name: string): void {
  const { pass } = state;
  const ofPass = pass === undefined ? [] : filesOf({ ...emptyState(), pass });
  const swept = pass?.phase === 'sweep' ? state.due : undefined;
  if ([...ofPass, swept].some((file) => file?.name === name)) delete state.pass;
  for (const key of ['suspects', 'due', 'missingOwners'] as const)
    if (state[key]?.name === name) delete state[key];
  state.tombstones = state.tombstones.filter(({ file }) => file.name !== name);
}
