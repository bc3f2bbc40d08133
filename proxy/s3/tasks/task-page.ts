/** What the steps of one page of a task share. */
import { isFailure } from '#common';
import type {
  Container,
  ObjectInfo,
  ObjectService,
  ObjectTask,
  TaskItem,
  TaskVisit,
} from '#objects';
import { aclField, lockFields, publicEtag, tagsField } from '#objects';
import type { Send } from './task-requests.ts';

export interface TaskPage extends Pick<TaskVisit, 'clone'> {
  readonly task: ObjectTask;
  readonly send: Send;
  readonly source: Container;
  readonly objects: ObjectService;
  /** The source's bucket if the task has no target. */
  readonly destination: Container;
  /** A copy replaces the object that has its key. No stored task does that. */
  readonly replaces?: boolean;
}

/**
 * `gone`: another request has removed the object. `uncounted` is the task's own copy among its
 * sources, or what a stopping task passes over.
 */
export type Outcome = 'done' | 'gone' | 'uncounted' | keyof typeof reasons;

/** Why an object is left where it is. Other causes have the code of S3's error. */
export const reasons = {
  SourceChanged: 'The object was written after the task had been requested.',
  TargetExists: 'Another object has its new key.',
  ObjectLocked: 'The object is locked, and the destination has no Object Lock.',
} as const;

export const readsInFlightMax = 16;

export async function findInfo(
  { objects }: Pick<TaskPage, 'objects'>,
  container: Container,
  name: string,
): Promise<ObjectInfo | undefined> {
  try {
    return await objects.objects.head({ container, name });
  } catch (error) {
    if (isFailure(error) && error.code === 'object-missing') return undefined;
    throw error;
  }
}

export const hasChanged = ({ task }: TaskPage, { etag }: TaskItem, info: ObjectInfo): boolean =>
  info.modifiedUs > task.asOfUs || (etag !== undefined && etag !== publicEtag(info));

/** These fields change without a new modification time. */
export const mutableFields = [tagsField, aclField, ...lockFields];

/** The conditions hold only for this very object. */
export const conditionsFor = (info: ObjectInfo) => ({
  ifMatch: [publicEtag(info)],
  ifUnmodifiedSinceUs: info.modifiedUs,
});

/** The conditions hold only while the object also has the same tags, ACL and lock. */
export const strictConditionsFor = (info: ObjectInfo) => ({
  ...conditionsFor(info),
  ifSystem: Object.fromEntries(mutableFields.map((name) => [name, info.system[name] ?? ''])),
});
