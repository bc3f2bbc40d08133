/**
 * Makes a backup. A deletion removes a manifest before it looks for drafts, so either the deletion
 * sees this backup's draft, or step 2 sees the deletion:
 *   1. Write a draft, which names the parent's tables and the run.
 *   2. Check that the parent, and the draft whose run is continued, still exist.
 *   3. Send the data.
 *   4. Write the manifest, and check that the draft still exists.
 *   5. Delete the draft. After a failure the draft stays, so that the next attempt can continue its
 *      run.
 */
import { Failure, isFailure, type Random, randomHex } from '#common';
import { volumeIdOf } from '../contents/content-row.ts';
import type { OpenPoint } from '../service.ts';
import { type BackupSource, findPoint } from './backup-source.ts';
import type { BackupRecord, BackupRequest } from './backup-types.ts';
import { orDamage, unlessDenied } from './failures.ts';
import { type Base, Shipment, savedPointOf } from './shipment.ts';
import { BackupFolder, folderOf } from './stored/backup-folder.ts';
import {
  type BackupKey,
  checkStaysEncrypted,
  findReusableKey,
  newBackupKey,
  type Secrets,
} from './stored/backup-key.ts';
import { runLength } from './stored/data-object.ts';
import { OwnDraft, overtaken, readDrafts } from './stored/draft.ts';
import {
  encodeManifest,
  findManifest,
  type Manifest,
  manifestName,
  readManifest,
  type SavedPoint,
  tablesOf,
} from './stored/manifest.ts';

interface Attempt {
  readonly source: BackupSource;
  readonly request: BackupRequest;
  readonly folder: BackupFolder;
  readonly secrets: Secrets;
  readonly random: Random;
}

interface Parent extends Base {
  readonly saved: Manifest;
  readonly prefix: string;
  readonly key: BackupKey;
}

export async function backUp(
  source: BackupSource,
  request: BackupRequest,
  random: Random,
): Promise<BackupRecord> {
  const { store, prefix, passphrase } = request;
  const secrets = { keys: source.context.keys, keyId: source.head.encryption?.keyId, passphrase };
  const folder = new BackupFolder(store, folderOf(prefix));
  const attempt = { source, request, folder, secrets, random };
  const now = await source.open(request.snapshot);
  try {
    // The second try no longer finds what was deleted during the first.
    const record = (await tryBackUp(attempt, now)) ?? (await tryBackUp(attempt, now));
    if (record === undefined) throw overtaken();
    return record;
  } finally {
    await now.release();
  }
}

/** Undefined if step 2 fails. */
async function tryBackUp(attempt: Attempt, now: OpenPoint): Promise<BackupRecord | undefined> {
  const { source, request, folder } = attempt;
  const found = request.parent && (await orDamage(openParent(attempt, request.parent.prefix)));
  const parent = typeof found === 'string' || isFailure(found) ? undefined : found;
  try {
    if (typeof found === 'string') request.onFull?.(found);
    if (isFailure(found)) request.onFull?.(found.message);
    const begun = await begin(attempt, parent);
    if (begun === undefined) return undefined;
    const { draft, key, wrapped } = begun;
    const generation = parent === undefined ? 0 : parent.saved.generation + 1;
    const shipment = new Shipment({ source, request, folder, draft, key, generation });
    const points = await shipPoints(attempt, shipment, { now, parent });
    const { objects, changedBytes, shippedBytes, repairedBytes } = shipment;
    const { id, prefix, snapshot } = request;
    const base = parent?.saved.base ?? prefix;
    const manifest = {
      ...points,
      ...describe(attempt),
      base,
      generation,
      shippedBytes,
      key: wrapped,
    };
    const encoded = encodeManifest(manifest);
    await commit(attempt, draft, encoded);
    if (repairedBytes > 0) request.onRepaired?.(repairedBytes);
    const { volume, sizeBytes, createdUs } = manifest;
    const chain = parent === undefined ? [] : [...(request.parent?.chain ?? []), parent.prefix];
    const sent = { objects, changedBytes, shippedBytes: shippedBytes + encoded.length };
    return { id, volume, snapshot, sizeBytes, createdUs, prefix, chain, ...sent };
  } finally {
    await parent?.point.release();
  }
}

/** Returns the reason if the backup cannot be a parent. */
async function openParent(attempt: Attempt, prefix: string): Promise<Parent | string> {
  const { source, request, folder, secrets } = attempt;
  const saved = await readManifest(folder, prefix);
  if (saved.version === 1)
    return 'The earlier backup is by release 0.5.0 or earlier and may hold wrong data. Prefer the new backup';
  if (saved.volume !== volumeIdOf(source.head) || folderOf(prefix) !== folder.path) {
    const message = 'The parent backup belongs to another volume. Create a full backup';
    throw new Failure('invalid', 'bad-backup', message);
  }
  checkStaysEncrypted(saved.key, secrets);
  const key = await findReusableKey(saved.key, secrets);
  if (key === undefined) return 'The earlier backup has another key or passphrase';
  if (saved.sizeBytes > source.head.sizeBytes)
    return 'The earlier backup is larger than the volume';
  await folder.readRegions(
    request.mayBeDamaged === true ? [...new Set(tablesOf(saved))] : saved.tables,
  );
  const point = await findPoint(source, saved.snapshot);
  if (point?.pin.createdUs === saved.pinnedUs) return { saved, prefix, key, point };
  await point?.release();
  return "The volume no longer has the earlier backup's snapshot";
}

async function begin({ source, request, secrets, random }: Attempt, parent: Parent | undefined) {
  const { store, prefix, resumes = prefix } = request;
  const drafts = (await unlessDenied(orDamage(readDrafts(store, resumes)))) ?? [];
  const [earlier] = isFailure(drafts) ? [] : drafts;
  const { key, wrapped } =
    parent?.key ??
    (earlier && (await findReusableKey(earlier.key, secrets))) ??
    (await newBackupKey(secrets, random));
  const own = randomHex(random, runLength / 2);
  const tables = tablesOf(parent?.saved);
  const content = {
    path: `${prefix}/draft-${own}`,
    run: earlier?.run ?? own,
    tables,
    key: wrapped,
  };
  const draft = new OwnDraft(store, source.context.clock, content);
  await draft.write();
  const tablesNow = tablesOf(parent && (await findManifest(store, parent.prefix)));
  if (
    tablesNow.join() === tables.join() &&
    (earlier === undefined || (await store.has(earlier.path)))
  )
    return { draft, key, wrapped };
  await draft.delete();
  return undefined;
}

/**
 * Each new snapshot is sent as the changes since the previous snapshot. A known snapshot costs
 * nothing.
 */
async function shipPoints(
  { source, request }: Attempt,
  shipment: Shipment,
  { now, parent }: { readonly now: OpenPoint; readonly parent: Parent | undefined },
) {
  const snapshots: SavedPoint[] = [];
  const wanted = (request.whole?.snapshots ?? [])
    .filter(({ sizeBytes }) => sizeBytes <= now.pin.sizeBytes)
    .sort((a, b) => a.sizeBytes - b.sizeBytes || a.createdUs - b.createdUs);
  let previous: Base | undefined;
  try {
    for (const { id } of wanted) {
      const point = await findPoint(source, id);
      if (point === undefined) continue;
      let unneeded: OpenPoint | undefined = point;
      try {
        const known = parent?.saved.snapshots.find(
          ({ snapshot, pinnedUs }) => snapshot === id && pinnedUs === point.pin.createdUs,
        );
        const saved =
          known && request.mayBeDamaged !== true
            ? savedPointOf(point, known.tables)
            : await shipment.ship(point, known ? { point, saved: known } : (previous ?? parent));
        snapshots.push(saved);
        if (known === undefined) [unneeded, previous] = [previous?.point, { point, saved }];
      } finally {
        await unneeded?.release();
      }
    }
    const { expiresUs: _ofPin, ...own } = await shipment.ship(now, previous ?? parent);
    return { ...own, snapshots };
  } finally {
    await previous?.point.release();
  }
}

function describe({ source: { head, context }, request }: Attempt) {
  const { sealed = false, mirror = false, retentionS = 0, qos = {} } = head;
  return {
    version: 2,
    name: request.name ?? '',
    volume: volumeIdOf(head),
    volumeName: request.volumeName ?? head.name,
    project: head.project,
    createdUs: Math.floor(context.clock.latestUs()),
    settings: { sealed, mirror, retentionS, qos },
    attachments: request.whole?.attachments ?? [],
  } as const;
}

async function commit({ source, request }: Attempt, draft: OwnDraft, manifest: Buffer) {
  const { store, prefix } = request;
  await draft.check();
  await store.put(manifestName(prefix), [manifest]);
  if (!(await draft.exists())) {
    await store.delete(manifestName(prefix));
    throw overtaken();
  }
  try {
    await draft.delete();
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    source.context.log.warn(
      { err: error, prefix },
      'could not delete the draft of a complete backup',
    );
  }
}
