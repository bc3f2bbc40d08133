/**
 * Determines the usable slots at startup. A clean close lists the free ones. After a crash only new
 * slots are used, and `lost-files/stray-slots.ts` removes unreferenced files in the background.
 */
import {
  type FreeSlot,
  folderNumberOf,
  listFolder,
  Slots,
  type SlotsOptions,
} from '../blobs/slots.ts';
import type { IndexStore } from '../index/index-store.ts';
import { pagesOf } from '../index/pages.ts';
import { decodeBlobState } from './blobs/blob-state.ts';
import { nextSlotKey } from './ledger.ts';

interface Clean {
  readonly nextSlot: number;
  readonly free: readonly FreeSlot[];
  /** The search for stray files had not ended. */
  readonly hasStrays: boolean;
}

export function encodeCleanClose(slots: Slots, batch: number): string {
  return JSON.stringify({ batch, ...slots.rest });
}

function readClean(text: string, batch: number): Clean | undefined {
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== 'object' || parsed === null) return undefined;
  // This is the record of an earlier close, whose deletion LevelDB lost.
  if (!('batch' in parsed) || parsed.batch !== batch) return undefined;
  if (!('nextSlot' in parsed) || !('free' in parsed)) return undefined;
  const { nextSlot, free } = parsed;
  if (!Number.isSafeInteger(nextSlot) || typeof nextSlot !== 'number' || !Array.isArray(free))
    return undefined;
  const slots = free.map((one: { slot: unknown; bytes: unknown }) => ({
    slot: Number(one.slot),
    bytes: Number(one.bytes),
  }));
  return { nextSlot, free: slots, hasStrays: 'hasStrays' in parsed };
}

/** Undefined for an index of an earlier release. */
export async function findNextSlot(index: IndexStore): Promise<number | undefined> {
  const range = { from: nextSlotKey, until: nextSlotKey, throughUntil: true, limit: 1 };
  const stored = Number((await index.scan(range)).entries[0]?.[1]);
  return Number.isSafeInteger(stored) && stored > 0 ? stored : undefined;
}

export async function openSlots(
  options: SlotsOptions,
  index: IndexStore,
  { clean, batch }: { readonly clean: string | undefined; readonly batch: number },
): Promise<Slots> {
  const rest = clean === undefined ? undefined : readClean(clean, batch);
  // No blob refers to this slot or a higher one, not even a blob whose file is lost.
  const unnamed = (await findNextSlot(index)) ?? rest?.nextSlot ?? (await scanForNextSlot(index));
  await options.disk.makeDirectory(options.folder);
  const nextSlot = await skipFiles(options, Math.max(unnamed, rest?.nextSlot ?? 1));
  if (rest?.nextSlot === nextSlot && !rest.hasStrays)
    return new Slots(options, { nextSlot, free: rest.free, strayBelow: 0 });
  return new Slots(options, { nextSlot, free: [], strayBelow: nextSlot > 1 ? nextSlot : 0 });
}

/** Needed once, if an earlier release did not close cleanly. */
async function scanForNextSlot(index: IndexStore): Promise<number> {
  let highest = 0;
  for await (const page of pagesOf(index, { from: 'b', until: 'c' }))
    for (const [name, text] of page)
      highest = Math.max(highest, decodeBlobState(name, text)?.slot ?? 0);
  return highest + 1;
}

async function skipFiles(options: SlotsOptions, from: number): Promise<number> {
  let next = from;
  for (let folder = folderNumberOf(from); ; folder++) {
    const slots = await listFolder(options, folder);
    if (slots === undefined) return next;
    for (const slot of slots) next = Math.max(next, slot + 1);
  }
}
