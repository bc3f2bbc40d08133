/** Swift's manifests and symlinks name other objects, which the same task may move or copy. */
import { Buffer } from 'node:buffer';
import {
  dynamicPrefixOf,
  type Fields,
  isDynamic,
  linkTarget,
  linkTargetField,
  manifestField,
  readSegments,
  type StoredObject,
  splitSegmentName,
} from '#objects';
import { isSelected, targetKey } from './selection.ts';
import type { TaskPage } from './task-page.ts';

export interface References {
  /** The system fields that name the new places. */
  readonly system?: Fields;
  /** The manifest that names the new places, if any segment has a new place. */
  readonly manifest?: Buffer;
  /** A segment or the link's target is not part of the task, so a copy would depend on it. */
  readonly refersToOthers?: boolean;
}

export async function followReferences(page: TaskPage, stored: StoredObject): Promise<References> {
  const { task, source, destination } = page;
  const { info } = stored;
  const placeOf = ({ container, object }: { container: string; object: string }) =>
    container === source.name && isSelected(task, object)
      ? `${destination.name}/${targetKey(task, object)}`
      : undefined;
  if (info.kind === 'symlink') {
    const target = linkTarget(info.system, source.account);
    const place = target?.account === source.account ? placeOf(target) : undefined;
    return place === undefined
      ? { refersToOthers: true }
      : { system: { [linkTargetField]: place } };
  }
  if (isDynamic(info)) {
    const prefix = dynamicPrefixOf(info);
    const folders = { selection: task.selection.filter(({ isFolder }) => isFolder) };
    const place = isSelected(folders, prefix.object) ? placeOf(prefix) : undefined;
    if (place === undefined) return { refersToOthers: true };
    return { system: { [manifestField]: place.split('/').map(encodeURIComponent).join('/') } };
  }
  let [isChanged, refersToOthers] = [false, false];
  const segments = (await readSegments(stored)).map((segment) => {
    if (segment.name === undefined) return segment;
    const place = placeOf(splitSegmentName(segment.name));
    if (place === undefined) refersToOthers = true;
    else isChanged = true;
    return place === undefined ? segment : { ...segment, name: `/${place}` };
  });
  return {
    refersToOthers,
    ...(isChanged && { manifest: Buffer.from(JSON.stringify(segments)) }),
  };
}
