/**
 * Durable work queues, stored as records of the object service. Their entries (notes) name synced
 * containers, deletions to sync, and accounts to reap.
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

/** Removes a finished note, unless it has been rewritten with another value. */
export async function finishNote({ records }: Records, set: string, note: Note): Promise<void> {
  await records.update({ kind, owner: set, name: note.key }, (present) =>
    present === note.value ? undefined : present,
  );
}

/** Like `finishNote`, but replaces the value. */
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
  for (let after = ''; ;) {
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
