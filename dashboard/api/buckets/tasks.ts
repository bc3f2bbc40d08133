/** Copies, moves and deletions of many objects, which the server carries out. */

import { signal } from '@preact/signals';
import { Collection } from '../../live/collection.ts';
import { call, unless } from '../http.ts';

export interface Selected {
  readonly key: string;
  readonly is_folder?: boolean;
  readonly version_id?: string;
  readonly etag?: string;
}

/** In each key, `to` replaces the prefix `from`. */
export interface TaskTarget {
  readonly bucket: string;
  readonly from: string;
  readonly to: string;
}

export interface TaskOrder {
  readonly bucket: string;
  readonly action: 'copy' | 'move' | 'delete' | 'delete-bucket';
  readonly selection: readonly Selected[];
  readonly target?: TaskTarget;
  /** Objects that were written within this time before the request are left alone. */
  readonly age_ms?: number;
}

export interface ObjectTask extends Pick<TaskOrder, 'bucket' | 'action'> {
  readonly id: string;
  readonly started_at: string;
  readonly state: 'checking' | 'running' | 'stopping' | 'done' | 'stopped' | 'failed';
  readonly keys: readonly string[];
  readonly selected: number;
  readonly target: TaskTarget | null;
  readonly total: number;
  readonly done: number;
  readonly left: number;
  readonly problems: readonly { readonly key: string; readonly code: string }[];
  readonly error: { readonly code: string } | null;
}

const path = '/api/control/v1/object-tasks';
/** What one request can carry. */
const selectedMax = 1_000;
const selectionBytesMax = 100_000;

export const hasEnded = ({ state }: ObjectTask): boolean =>
  state === 'done' || state === 'stopped' || state === 'failed';

export const listTasks = async (): Promise<readonly ObjectTask[]> =>
  (await call<{ tasks: readonly ObjectTask[] }>(path, { mayBeRefused: true })).tasks;

/** The user's own tasks, in the current project. */
export const objectTasks = new Collection(listTasks);

/** The IDs of the tasks that a dialog shows. */
export const tasksInDialog = signal<readonly string[]>([]);

/** A long selection becomes several tasks. */
export async function* startTasks({ bucket, selection, age_ms, ...order }: TaskOrder) {
  const startedMs = performance.now();
  for (const part of inParts(selection)) {
    const age =
      age_ms === undefined ? {} : { age_ms: Math.floor(age_ms + performance.now() - startedMs) };
    const { task } = await call<{ task: ObjectTask }>(
      `/api/control/v1/buckets/${encodeURIComponent(bucket)}/tasks`,
      { method: 'POST', body: { ...order, ...age, selection: part } },
    );
    yield task;
  }
}

function* inParts(selection: readonly Selected[]): Generator<readonly Selected[]> {
  let [part, bytes]: [Selected[], number] = [[], 0];
  for (const entry of selection) {
    const size = new TextEncoder().encode(JSON.stringify(entry)).length + 1;
    if (part.length === selectedMax || bytes + size > selectionBytesMax) {
      yield part;
      [part, bytes] = [[], 0];
    }
    part.push(entry);
    bytes += size;
  }
  yield part;
}

export const stopTask = ({ id }: ObjectTask): Promise<unknown> =>
  unless(404, call(`${path}/${id}/stop`, { method: 'PUT', mayBeRefused: true }));

/** Another tab may have dismissed the task, or started it again. */
export const dismissTask = ({ id }: ObjectTask): Promise<unknown> =>
  unless(404, unless(409, call(`${path}/${id}`, { method: 'DELETE', mayBeRefused: true })));
