/** Fills a new volume from a backup. It only reads from the backup store. */
import type { Clock } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import { scheduleExpiry } from '../../engine/points/expiry-rows.ts';
import type { Volume } from '../../engine/volume.ts';
import { importAttachment } from '../attachments.ts';
import { invalidateHolding } from '../holder/holdings.ts';
import { checkSnapshot, sectorAlignedSize } from '../new-volume.ts';
import { BackupReader, type ReaderParts } from './backup-reader.ts';
import type { Reading } from './backup-types.ts';
import { damagedObject } from './failures.ts';
import { type Manifest, manifestName, pointsOf, readManifest } from './stored/manifest.ts';
import { restoreChain } from './version-1/restore-chain.ts';

export async function restoreInto(
  volume: Pick<Volume, 'sizeBytes' | 'write'>,
  reading: Reading,
  parts: ReaderParts,
): Promise<void> {
  const manifest = await readManifest(reading, reading.record.prefix);
  if (manifest.version === 1) return await restoreChain(volume, reading, parts.keys);
  // The manifest may have been replaced since the volume was made for it.
  if (manifest.sizeBytes > volume.sizeBytes)
    throw damagedObject(manifestName(reading.record.prefix));
  await (await BackupReader.open(reading, manifest, parts)).read(manifest, volume);
}

/** Takes the volume through the state of each snapshot, so that they share their data again. */
export async function restoreOriginal(
  volume: Volume,
  reading: Reading & { readonly manifest: Manifest },
  { keys, memoryBudget, tables }: EngineContext,
): Promise<void> {
  const { manifest } = reading;
  const reader = await BackupReader.open(reading, manifest, { keys, memoryBudget });
  for (const point of pointsOf(manifest)) {
    const { snapshot: id, name, expiresUs } = point;
    const sizeBytes = sectorAlignedSize(point.sizeBytes);
    if (sizeBytes > volume.sizeBytes) await volume.change((head) => ({ ...head, sizeBytes }));
    await reader.read(point, volume);
    if (point === manifest) break;
    checkSnapshot(id, name);
    await volume.pin({ id, name, state: 'live', ...(expiresUs !== undefined && { expiresUs }) });
    if (expiresUs !== undefined) await scheduleExpiry(tables, volume.head.id, expiresUs);
  }
  const { id } = volume.head;
  const rows = [];
  for (const row of manifest.attachments) rows.push(await importAttachment(tables, id, row));
  const writable = rows.filter(({ mode }) => mode === 'rw');
  if (writable.length > 0) await invalidateHolding({ tables }, id, writable);
}

/** The settings apply once the volume is whole, so that its history has no half-restored state. */
export function originalSettings({ settings }: Manifest, clock: Clock): Partial<VolumeHead> {
  const { sealed, mirror, retentionS, qos } = settings;
  return {
    qos,
    ...(sealed && { sealed }),
    ...(mirror && { mirror }),
    ...(retentionS > 0 && { retentionS, keptSinceUs: clock.latestUs() }),
  };
}
