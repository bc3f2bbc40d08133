/** The system field by which a task recognizes a copy that it, or an earlier task, has made. */
import { hash } from 'node:crypto';
import { aclField, lockFields, type ObjectInfo, tagsField } from '#objects';
import type { TaskPage } from './task-page.ts';

export const markField = 'task-copy';

const digest = (value: unknown) => hash('sha256', JSON.stringify(value), 'base64url').slice(0, 16);
/** These change without a new modification time. */
const mutableFields = [tagsField, aclField, ...lockFields];
const runOf = ({ task }: TaskPage) => task.startedUs.toString(36);

/** The task's run, the source object, and the state of its mutable fields. */
export const markOf = (page: TaskPage, { name, modifiedUs, etag, system }: ObjectInfo): string =>
  [
    runOf(page),
    digest([page.source.id, name, modifiedUs, etag]),
    digest(mutableFields.map((field) => system[field])),
  ].join(' ');

export const isOwnCopy = (page: TaskPage, { system }: ObjectInfo): boolean =>
  system[markField]?.startsWith(`${runOf(page)} `) === true;

/** What the object at a source's new key is. */
export function classify(
  page: TaskPage,
  source: ObjectInfo,
  found: ObjectInfo,
): 'copy' | 'outdated copy' | 'other' {
  const [, object, fields] = found.system[markField]?.split(' ') ?? [];
  const [, sourceObject, sourceFields] = markOf(page, source).split(' ');
  if (object === sourceObject) return fields === sourceFields ? 'copy' : 'outdated copy';
  // A move would delete the source, whose metadata and tags the other object may lack.
  const isFolderMarker = source.name.endsWith('/') && source.size === 0;
  const isEqual = source.etag === found.etag && source.kind === 'plain' && found.kind === 'plain';
  return isEqual && (isFolderMarker || page.task.action === 'copy') ? 'copy' : 'other';
}
