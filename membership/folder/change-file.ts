/** `ring/change.json`: the current or last ring change. With the map, it gives the next step. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { type DataFolder, writePrivate } from './data-folder.ts';

const ChangeFile = Type.Object({
  version: Type.Literal(1),
  state: Type.Enum(['running', 'undoing', 'done', 'undone']),
  /** A change that is being undone can be paused too. */
  paused: Type.Boolean(),
  /** An undo has begun, and the change's last wave may still be in the map. */
  abandonsWave: Type.Optional(Type.Boolean()),
  /** The map's `replicasFollowDisks` before the change, if the change's request has altered it. */
  followedDisks: Type.Optional(Type.Boolean()),
  /** The initial and the target ring file, in base64. */
  from: Type.String(),
  target: Type.String(),
  startedAt: Type.String(),
  endedAt: Type.Optional(Type.String()),
  waves: Type.Integer({ minimum: 0 }),
  wavesDone: Type.Integer({ minimum: 0 }),
  /** Per wave, in place of the setting `cloud.waveMovesMax`. */
  partitionsMax: Type.Optional(Type.Integer({ minimum: 1 })),
  plannedBytes: Type.Number({ minimum: 0 }),
  movedBytes: Type.Number({ minimum: 0 }),
});
export type ChangeFile = Static<typeof ChangeFile>;

const pathIn = (folder: DataFolder) => folder.path('ring', 'change.json');

/** Durable storage for the ring change, so that it continues after a crash. */
export interface RingChangeStore {
  load(): ChangeFile | undefined;
  save(change: ChangeFile): void;
}

export function ringChangeStore(folder: DataFolder): RingChangeStore {
  return {
    load: () => loadChange(folder),
    save: (change) =>
      writePrivate(folder.files, pathIn(folder), `${JSON.stringify(change, null, 2)}\n`),
  };
}

function loadChange(folder: DataFolder): ChangeFile | undefined {
  const path = pathIn(folder);
  if (!folder.files.existsSync(path)) return undefined;
  const document: unknown = JSON.parse(folder.files.readFileSync(path, 'utf8'));
  if (Value.Check(ChangeFile, document)) return document;
  const message = 'The ring change file is corrupt. Restore it from a backup';
  throw new Failure('corrupt', 'change-damaged', message, { facts: { path } });
}
