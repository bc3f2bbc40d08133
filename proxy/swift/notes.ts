/**
 * Durable notes for work beside requests, in sets: which containers are synced, what was deleted in them and is to be told elsewhere,
 * which accounts are to be emptied. Kept as records of the object service.
 */
import type { ObjectService, Page } from '#objects';

type Records = Pick<ObjectService, 'records'>;

const kind = 'swift';

export interface Note {
  readonly key: string;
  readonly value: string;
}

export async function readNote(
  { records }: Records,
  set: string,
  key: string,
): Promise<string | undefined> {
  return await records.find({ kind, owner: set, name: key });
}

/** `frees`: the note leads to a deletion, so a full device accepts it. */
export async function writeNote(
  { records }: Records,
  set: string,
  note: Note,
  options?: { readonly frees: boolean },
): Promise<void> {
  await records.update({ kind, owner: set, name: note.key }, () => note.value, options);
}

export async function removeNote({ records }: Records, set: string, key: string): Promise<void> {
  await records.update({ kind, owner: set, name: key }, () => undefined);
}

/** Removes a note that has been worked off, unless it was written again with another value since. */
export async function finishNote({ records }: Records, set: string, note: Note): Promise<void> {
  await records.update({ kind, owner: set, name: note.key }, (present) =>
    present === note.value ? undefined : present,
  );
}

/** The same, but gives it another value. */
export async function replaceNote(
  { records }: Records,
  set: string,
  note: Note,
  next: string,
): Promise<void> {
  await records.update({ kind, owner: set, name: note.key }, (present) =>
    present === note.value ? next : present,
  );
}

export function countNotes({ records }: Records, set: string): Promise<number> {
  return records.count({ kind, owner: set });
}

export async function* allNotes(objects: Records, set: string): AsyncIterable<Note> {
  for (let after = ''; ; ) {
    const { entries, more } = await listNotes(objects, set, { after, limit: 1_000 });
    yield* entries;
    if (!more) return;
    after = entries.at(-1)?.key ?? '';
  }
}

export async function listNotes(
  { records }: Records,
  set: string,
  page: { readonly after?: string; readonly limit: number },
): Promise<Page<Note>> {
  const { entries, more } = await records.list({ kind, owner: set }, page);
  return { entries: entries.map(({ name, text }) => ({ key: name, value: text })), more };
}
