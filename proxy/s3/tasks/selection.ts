/** Which keys a task takes, and where they go. Pure. */
import { compareUtf8, Failure } from '#common';
import type { ObjectTask, Selected } from '#objects';
import { keyBytesMax } from '../request/address.ts';

type Scope = Pick<ObjectTask, 'bucket' | 'selection' | 'target'>;

export const isSelected = ({ selection }: Pick<Scope, 'selection'>, key: string): boolean =>
  selection.some((one) => (one.isFolder ? key.startsWith(one.key) : key === one.key));

export const targetKey = ({ target }: Pick<Scope, 'target'>, key: string): string =>
  target === undefined ? key : target.to + key.slice(target.from.length);

/** The entries in the order of their keys, and without the entries that another entry includes. */
export function withoutOverlaps(selection: readonly Selected[]): Selected[] {
  const sorted = selection.toSorted(
    (a, b) =>
      compareUtf8(a.key, b.key) ||
      Number(b.isFolder === true) - Number(a.isFolder === true) ||
      compareUtf8(a.versionId ?? '', b.versionId ?? ''),
  );
  const kept: Selected[] = [];
  let folder: string | undefined;
  for (const one of sorted) {
    const last = kept.at(-1);
    const isInFolder = folder !== undefined && one.key.startsWith(folder);
    if (isInFolder && one.versionId === undefined) continue;
    if (last?.key === one.key && last.versionId === one.versionId) continue;
    if (one.isFolder) folder = one.key;
    kept.push(one);
  }
  return kept;
}

const refused = (code: string, message: string) => new Failure('invalid', code, message);

export function checkSelection({ bucket, selection, target }: Scope): void {
  if (selection.length === 0) throw refused('selection-invalid', 'Name an object or a folder');
  for (const { key, isFolder, versionId } of selection) {
    if (!isKey(key) || (key === '' && !isFolder))
      throw refused('selection-invalid', `A key has 1 to ${keyBytesMax} bytes, and no NUL`);
    if (versionId !== undefined && (isFolder || target !== undefined))
      throw refused('selection-invalid', 'A version can only be deleted, and only of an object');
    if (target === undefined) continue;
    const to = targetKey({ target }, key);
    if (!key.startsWith(target.from))
      throw refused('selection-invalid', `${key} does not begin with ${target.from}`);
    if (!isKey(to) || (to === '' && !isFolder))
      throw refused('target-invalid', `The new key of ${key} needs 1 to ${keyBytesMax} bytes`);
    if (target.bucket === bucket && (isFolder ? to.startsWith(key) : to === key))
      throw refused('target-in-source', `${key} cannot go into itself. Choose another destination`);
  }
}

const isKey = (key: string): boolean =>
  Buffer.byteLength(key) <= keyBytesMax && !key.includes('\0') && key.isWellFormed();
