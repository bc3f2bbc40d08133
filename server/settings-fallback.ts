/**
 * Puts the previous `settings.yaml` back if a restart fails with a changed file. The starting
 * process does it, because the command may be gone, and a member that is down receives no file.
 *
 * 1. Before it restarts, the cloud records the text with which it started.
 * 2. If the next start fails, it keeps the changed file as `settings.yaml.rejected`, writes that
 *    text back, records the cause, and starts again. Members share the file like any edit.
 * 3. If the start succeeds, it deletes the record, so that no later failure undoes the change.
 *
 * The record names the supervisor, whose PID lasts through restarts. That alone does not tell a
 * later `up` from the restart: in a container, every supervisor has the same PID.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { ifThere, tryParseJson } from '#common';
import { type DataFolder, findRunningPid, writePrivate } from '#membership/folder/data-folder';

const Fallback = Type.Object({
  supervisor: Type.Integer(),
  /** In base64, since the file need not be UTF-8. Empty also if there was no file. */
  previous: Type.String(),
  cause: Type.Optional(Type.String()),
});

const pathOf = (folder: DataFolder) => folder.path('run', 'settings-fallback.json');

export const storedSettings = (folder: DataFolder): string =>
  ifThere(() => folder.files.readFileSync(folder.path('settings.yaml'), 'base64')) ?? '';

export function prepareFallback(folder: DataFolder, previous: string): void {
  if (previous === storedSettings(folder)) folder.files.rmSync(pathOf(folder), { force: true });
  else recordFallback(folder, previous);
}

function recordFallback(folder: DataFolder, previous: string, cause?: string): void {
  const record = { supervisor: findRunningPid(folder), previous, cause };
  writePrivate(folder.files, pathOf(folder), JSON.stringify(record));
}

function findFallback(folder: DataFolder) {
  const record = tryParseJson(
    ifThere(() => folder.files.readFileSync(pathOf(folder), 'utf8')) ?? '',
  );
  const isCurrent = Value.Check(Fallback, record) && record.supervisor === findRunningPid(folder);
  return isCurrent ? record : undefined;
}

/** Called after a failed start. Returns whether there are other settings to start with. */
export function fallBack(folder: DataFolder, cause: string): boolean {
  const [record, changed] = [findFallback(folder), storedSettings(folder)];
  if (record === undefined || record.cause !== undefined || record.previous === changed)
    return false;
  recordFallback(folder, record.previous, cause);
  writePrivate(folder.files, folder.path('settings.yaml.rejected'), Buffer.from(changed, 'base64'));
  writePrivate(folder.files, folder.path('settings.yaml'), Buffer.from(record.previous, 'base64'));
  return true;
}

/** Called after a successful start. A cause stays, for the command to report. */
export function endFallback(folder: DataFolder): void {
  if (findUndoneCause(folder) === undefined) folder.files.rmSync(pathOf(folder), { force: true });
}

export const findUndoneCause = (folder: DataFolder): string | undefined =>
  findFallback(folder)?.cause;
