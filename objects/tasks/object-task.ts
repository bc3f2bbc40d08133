/** The stored state of a task over many objects (docs/formats/object-task.md). */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Parent } from '#common/credential-record';

const count = Type.Integer({ minimum: 0 });
const optionalText = Type.Optional(Type.String());

/** An object, a version of one, or with `isFolder` all objects whose keys begin with `key`. */
const Selected = Type.Object({
  key: Type.String(),
  isFolder: Type.Optional(Type.Boolean()),
  versionId: optionalText,
  /** An object with another ETag is left alone. */
  etag: optionalText,
});
export type Selected = Static<typeof Selected>;

const TaskItem = Type.Object({
  key: Type.String(),
  versionId: optionalText,
  uploadId: optionalText,
  etag: optionalText,
});
export type TaskItem = Static<typeof TaskItem>;

/** Where the listing continues: in the entry `at` of the selection, after these markers. */
const TaskCursor = Type.Object({ at: count, key: optionalText, within: optionalText });
export type TaskCursor = Static<typeof TaskCursor>;

const TaskRequester = Type.Object({
  userId: Type.String(),
  /** The credential of the login, whose end also ends the task. */
  login: Type.Optional(Parent),
  address: Type.String(),
  isSecure: Type.Boolean(),
  headers: Type.Record(Type.String(), Type.String()),
});

const TaskProblem = Type.Object({ key: Type.String(), code: Type.String(), reason: Type.String() });
export type TaskProblem = Static<typeof TaskProblem>;

const ObjectTask = Type.Object({
  version: Type.Literal(1),
  id: Type.String(),
  account: Type.String(),
  bucket: Type.String(),
  containerId: Type.String(),
  action: Type.Enum(['copy', 'move', 'delete', 'delete-bucket']),
  selection: Type.Array(Selected),
  /** The length of `selection`, of which an ended task keeps only the beginning. */
  selected: count,
  /** In each key, `to` replaces the prefix `from`. */
  target: Type.Optional(
    Type.Object({
      bucket: Type.String(),
      containerId: Type.String(),
      from: Type.String(),
      to: Type.String(),
    }),
  ),
  /** Absent for the operator. */
  requester: Type.Optional(TaskRequester),
  startedUs: Type.Number(),
  /** Objects that were written after this time are left alone. */
  asOfUs: Type.Number(),
  endedUs: Type.Optional(Type.Number()),
  /** `checking` counts the objects and looks for taken keys, and changes nothing. */
  state: Type.Enum(['checking', 'running', 'done', 'stopped', 'failed']),
  isStopping: Type.Optional(Type.Boolean()),
  /** Rises with each stored page. */
  step: count,
  cursor: TaskCursor,
  /**
   * The items that are listed and not yet counted. They are stored before the first change, so that
   * counts stay exact.
   */
  batch: Type.Array(TaskItem),
  total: count,
  done: count,
  left: count,
  /** The first few of the objects that `left` counts. */
  problems: Type.Array(TaskProblem),
  /** Why the task has failed, or why it waits. */
  error: Type.Optional(Type.Object({ code: Type.String(), reason: Type.String() })),
});
export type ObjectTask = Static<typeof ObjectTask>;

export const parseObjectTask = (text: string): ObjectTask =>
  Value.Parse(ObjectTask, JSON.parse(text));

export const hasEnded = ({ state }: Pick<ObjectTask, 'state'>): boolean =>
  state !== 'checking' && state !== 'running';
