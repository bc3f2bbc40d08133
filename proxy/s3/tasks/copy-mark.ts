/** The system field by which a task recognizes a copy that it, or an earlier task, has made. */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type ObjectInfo, tagsField } from '#objects';
import { mutableFields, type TaskPage } from './task-page.ts';

export const markField = 'task-copy';

export const digest = (value: unknown): string =>
  hash('sha256', JSON.stringify(value), 'base64url').slice(0, 16);
const runOf = ({ task }: TaskPage) => task.startedUs.toString(36);
const tagsDigest = ({ system }: ObjectInfo) => digest([system[tagsField]]);

/** The task's run, the source object, its tags, and the mutable fields that the task keeps. */
export function markOf(page: TaskPage, info: ObjectInfo): string {
  const { name, modifiedUs, etag, system } = info;
  const isKept = (field: string) => page.task.action === 'move' || field === tagsField;
  return [
    runOf(page),
    digest([page.source.id, name, modifiedUs, etag]),
    tagsDigest(info),
    digest(mutableFields.map((field) => (isKept(field) ? system[field] : undefined))),
  ].join(' ');
}

export const isOwnCopy = (page: TaskPage, { system }: ObjectInfo): boolean =>
  system[markField]?.startsWith(`${runOf(page)} `) === true;

const describe = ({ contentType, metadata, headers, deleteAtS }: ObjectInfo) => [
  ...[contentType, deleteAtS],
  ...[{ ...metadata }, { ...headers }],
];

/** What the object at a source's new key is. */
export function classify(
  page: TaskPage,
  source: ObjectInfo,
  found: ObjectInfo,
): 'copy' | 'outdated copy' | 'other' {
  const [, object, tags, fields] = found.system[markField]?.split(' ') ?? [];
  const [, sourceObject, , sourceFields] = markOf(page, source).split(' ');
  if (object === sourceObject) {
    // An earlier task's copy that a client has edited is an object in its own right.
    const isUnedited =
      tags === tagsDigest(found) && isDeepStrictEqual(describe(source), describe(found));
    if (isUnedited || isOwnCopy(page, found))
      return fields === sourceFields ? 'copy' : 'outdated copy';
    if (page.task.action === 'copy') return 'copy';
  }
  // A move would delete the source, whose metadata and tags the other object may lack.
  const isFolderMarker = source.name.endsWith('/') && source.size === 0;
  const isEqual = source.etag === found.etag && source.kind === 'plain' && found.kind === 'plain';
  return isEqual && (isFolderMarker || page.task.action === 'copy') ? 'copy' : 'other';
}
