/** Incoming container sync writes, which keep their timestamps and never replace newer data. */

import { isFailure } from '#common';
import { type Container, type ObjectRef, type ObjectService, syncToField } from '#objects';
import type { Reply } from '../../exchange.ts';
import { readNote, writeNote } from '../notes.ts';
import { page } from '../refusal.ts';
import {
  headerOf,
  type OperationServices,
  type SwiftRequest,
  type SwiftServices,
} from '../swift-request.ts';

export const syncedSet = 'synced-container';

/** The set of a container's deletions that have yet to be synced. */
export function deletionSet(container: Container): string {
  return `sync-deletion/${container.id}`;
}

/** The source cluster's timestamp; undefined for an ordinary request. */
export function writtenUs({ exchange, internal }: SwiftRequest): number | undefined {
  if (internal?.synced !== true) return undefined;
  const text = headerOf(exchange, 'x-timestamp') ?? '';
  const match = /^(\d{1,10})(?:\.(\d{1,6}))?/.exec(text);
  if (match === null) return undefined;
  return Number(match[1]) * 1_000_000 + Number((match[2] ?? '').padEnd(6, '0'));
}

export function writtenAt(request: SwiftRequest): { readonly modifiedUs?: number } {
  const modifiedUs = writtenUs(request);
  return modifiedUs === undefined ? {} : { modifiedUs };
}

export async function writeDeletionNote(
  objects: OperationServices['objects'],
  { container, name }: ObjectRef,
  timeUs: number,
): Promise<void> {
  const note = { key: name, value: `${timeUs}` };
  await writeNote(objects, deletionSet(container), note, { frees: true });
}

/**
 * After authorization and before the deletion, which the feed reports at once. The note is sent
 * only if the object is gone.
 */
export async function noteDeletion(
  { objects, clock, offers, swift }: OperationServices,
  ref: ObjectRef,
  syncedUs: number | undefined,
): Promise<void> {
  if (offers.has('container-sync') && swift.syncRealms.length > 0)
    await noteIfCurrent({ objects, clock }, ref, { syncedUs });
}

/** The object service for S3 and its lifecycle rules, whose deletions are synced too. */
export function withDeletionNotes(
  services: Pick<SwiftServices, 'objects' | 'clock'>,
): ObjectService {
  const { objects } = services.objects;
  const noting: typeof objects.delete = async (ref, options) => {
    await noteIfCurrent(services, ref, { versionId: options?.versionId });
    return await objects.delete(ref, options);
  };
  return { ...services.objects, objects: { ...objects, delete: noting } };
}

async function noteIfCurrent(
  { objects, clock }: Pick<OperationServices, 'objects' | 'clock'>,
  ref: ObjectRef,
  {
    syncedUs,
    versionId,
  }: { readonly syncedUs?: number | undefined; readonly versionId?: string | undefined },
): Promise<void> {
  if (ref.container.system[syncToField] === undefined) return;
  const present = await objects.objects.head(ref).catch((error: unknown) => {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  });
  if (present === undefined) return;
  if (versionId !== undefined && versionId !== (present.versionId ?? 'null')) return;
  // Timestamps have a resolution of 10 µs. Recording a synced request's own timestamp would reject
  // its retry.
  const timeUs =
    syncedUs === undefined ? Math.max(clock.nowUs(), present.modifiedUs + 10) : syncedUs - 1;
  await writeDeletionNote(objects, ref, timeUs);
}

/** The response if a newer write or deletion exists here. */
export async function refuseOlder(
  { objects }: OperationServices,
  ref: ObjectRef,
  timeUs: number,
): Promise<Reply | undefined> {
  const deleted = await readNote(objects, deletionSet(ref.container), ref.name);
  if (deleted !== undefined && Number.parseInt(deleted, 10) >= timeUs) return page(202);
  try {
    const { modifiedUs } = await objects.objects.head(ref);
    // Timestamps have five decimals.
    return Math.floor(modifiedUs / 10) * 10 >= timeUs ? page(202) : undefined;
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
