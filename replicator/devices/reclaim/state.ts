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
  phase: Type.Enum(['list', 'mark', 'follow', 'judge', 'sweep']),
  startedMs: Type.Number(),
  /**
   * The reference fence that every device had before the pass. Only such a pass reads the rows that
   * move, and only it can condemn or delete a blob.
   */
  fenceUs: Type.Optional(Type.Number()),
  /** Whether a device was short of space when the pass began. */
  isShortOfSpace: Type.Optional(Type.Boolean()),
  /** Counts blobs and live rows. The total is an estimate. */
  done: Type.Number(),
  total: Type.Number(),
  blobAfter: Type.Optional(Type.Object({ id: Type.String(), hash: Type.Number() })),
  rowAfter: Type.Optional(RowPosition),
  /** The last scope of moving rows that was read, and the position in it unless it is finished. */
  scopeAfter: Type.Optional(
    Type.Object({ scope: Type.String(), cursor: Type.Optional(Type.String()) }),
  ),
  /** False if the previous pass's tombstones were still queued, to avoid queueing them twice. */
  queuesTombstones: Type.Boolean(),
  blobRuns: Type.Array(Run),
  ownerRuns: Type.Array(Run),
  scopeRuns: Type.Optional(Type.Array(Run)),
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

const SuspectSummary = Type.Object({
  condemned: Type.Number(),
  /** The size of all copies on primaries, condemned or not. */
  bytes: Type.Optional(Type.Number()),
  /** Since when the oldest of each kind has been suspected, and condemned. */
  suspectedMs: Type.Optional(Type.Number()),
  condemnedMs: Type.Optional(Type.Number()),
});
export type SuspectSummary = Static<typeof SuspectSummary>;

export const CollectorState = Type.Object({
  /** Identifies the last pass that began. The devices store it too. */
  epoch: Type.Number(),
  runningMs: Type.Number(),
  /** The files do not match the devices, so their blobs count as suspects and not as condemned. */
  isStale: Type.Boolean(),
  /** A dry run raises no fence, so its verdicts do not count once blobs may be deleted. */
  isDryRun: Type.Optional(Type.Boolean()),
  /** Unreferenced blobs, condemned or not. */
  suspects: Type.Optional(File),
  /** Counts the lines of `suspects`. Release 0.4 did not write it. */
  summary: Type.Optional(SuspectSummary),
  /** Condemned blobs that may be deleted. */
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
  const runs = [pass?.blobRuns, pass?.ownerRuns, pass?.scopeRuns].flatMap((some) => some ?? []);
  const listed = [...tombstones, ...runs];
  const single = [suspects, due, missingOwners, pass?.goneOwners];
  return [...single.flatMap((file) => file ?? []), ...listed.map(({ file }) => file)];
}

/** Drops a damaged or lost file, and the pass if it depends on that file. */
export function dropFile(state: CollectorState, name: string): void {
  const { pass } = state;
  const ofPass = pass === undefined ? [] : filesOf({ ...emptyState(), pass });
  const swept = pass?.phase === 'sweep' ? state.due : undefined;
  if ([...ofPass, swept].some((file) => file?.name === name)) delete state.pass;
  for (const key of ['suspects', 'due', 'missingOwners'] as const)
    if (state[key]?.name === name) delete state[key];
  if (state.suspects === undefined) delete state.summary;
  state.tombstones = state.tombstones.filter(({ file }) => file.name !== name);
}
