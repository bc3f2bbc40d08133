/**
 * Volumes and snapshots that exist only in the engine, because an operator unmanaged them. Volumes
 * and snapshots of the command line can be managed once too, which changes their row: scripts for
 * earlier releases do that. A managed resource keeps the engine's ID.
 */
import Type from 'typebox';
import { Value } from 'typebox/value';
import { wholeNumber } from '#core/api';
import { findRow, findRows } from '#core/state';
import { flagOf, isVisible, projectOf, type Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { EngineVolume, EngineVolumeEntry } from '../../engine.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { isMirrorPin } from '../../mirrors/mirror-rules.ts';
import { operatorUser } from '../../operator/parts.ts';
import { isUndoPoint } from '../../undo-points.ts';
import type { View } from '../../views.ts';
import { poolOf } from '../volume-views.ts';

export interface Manageable {
  readonly id: string;
  readonly name: string;
  readonly sizeGib: number;
  /** Why the resource cannot be managed, or undefined if it can. */
  readonly unsafe: string | undefined;
  readonly managed: boolean;
  /** Set for a snapshot. */
  readonly volumeId?: string;
}

/** How many of the engine's volumes or snapshots one listing examines. */
const scannedMax = 10_000;
const gib = 2 ** 30;

/** All of the engine's volumes in the caller's project. */
export async function manageableVolumes(core: VolumeCore, request: Request): Promise<Manageable[]> {
  const listed: EngineVolumeEntry[] = [];
  for (let marker: string | undefined; listed.length < scannedMax;) {
    const page = await core.engine.list(projectOf(request), marker === undefined ? {} : { marker });
    listed.push(...page.entries);
    marker = page.next;
    if (marker === undefined) break;
  }
  const candidates: Manageable[] = [];
  for (const { id } of listed)
    candidates.push(await manageableVolume(core, await core.engine.get(id)));
  return candidates;
}

export async function manageableVolume(
  core: VolumeCore,
  volume: EngineVolume,
): Promise<Manageable> {
  const row = await findRow(core.db, 'volume', { id: volume.id }, ['user_id']);
  const managed = row !== undefined && row.user_id !== operatorUser;
  return {
    id: volume.id,
    name: volume.name,
    sizeGib: Math.ceil(volume.sizeBytes / gib),
    managed,
    unsafe: managed ? 'already managed' : unsafe(volume),
  };
}

function unsafe({ state, sealed, encryption }: EngineVolume): string | undefined {
  if (state !== 'ready') return `it is ${state}`;
  if (sealed) return 'it is the backing volume of an image';
  // The volume's key is not a project's secret, so this service could not transfer the key.
  return encryption === undefined ? undefined : "it is encrypted with an operator's key";
}

/** All snapshots of managed volumes, except the pins of backups and uploads. */
export async function manageableSnapshots(
  core: VolumeCore,
  request: Request,
): Promise<Manageable[]> {
  const volumes = await core.db
    .selectFrom('volume')
    .select(['id', 'project_id'])
    .where('made', '=', 1)
    .orderBy('id')
    .limit(scannedMax)
    .execute();
  const candidates: Manageable[] = [];
  for (const volume of volumes)
    if (isVisible(request, volume)) candidates.push(...(await snapshotsOf(core, volume.id)));
  return candidates;
}

export async function snapshotsOf(core: VolumeCore, volumeId: string): Promise<Manageable[]> {
  const [snapshots, known, pins, volume] = await Promise.all([
    core.engine.listSnapshots(volumeId),
    findRows(core.db, 'volume_snapshot', { volume_id: volumeId }, ['id', 'user_id']),
    core.db
      .selectFrom('volume_backup')
      .select('pin_id as id')
      .where('volume_id', '=', volumeId)
      .execute(),
    findRow(core.db, 'volume', { id: volumeId }, ['operation_id']),
  ]);
  const managed = new Set(known.flatMap((row) => (row.user_id === operatorUser ? [] : row.id)));
  const held = new Set([...pins.map(({ id }) => id), volume?.operation_id]);
  return snapshots
    .filter(({ id }) => !held.has(id) && !isMirrorPin(id) && !isUndoPoint(id))
    .map(({ id, name, sizeBytes }) => ({
      id,
      name,
      volumeId,
      sizeGib: Math.ceil(sizeBytes / gib),
      managed: managed.has(id),
      unsafe: managed.has(id)
        ? 'already managed'
        : fields.isUuid(id)
          ? undefined
          : 'its ID is not a UUID',
    }));
}

/** A reference is the engine's ID (`source-id`) or name (`source-name`). */
const references = Type.Union([
  Type.Object({ 'source-id': Type.String({ minLength: 1, maxLength: 255 }) }),
  Type.Object({ 'source-name': Type.String({ minLength: 1, maxLength: 255 }) }),
]);

export function byReference(all: readonly Manageable[], reference: unknown): Manageable {
  if (!Value.Check(references, reference))
    throw volumeFailure('invalid-input', {
      why: 'Reference must contain source-id or source-name element.',
    });
  const idOrName = 'source-id' in reference ? reference['source-id'] : reference['source-name'];
  // Cinder's backends give unmanaged resources these prefixes.
  const bare = idOrName.replace(/^(volume-|_?snapshot-)/, '');
  const byId = all.filter(({ id }) => id === idOrName || id === bare);
  const matches =
    byId.length > 0 || 'source-id' in reference
      ? byId
      : all.filter(({ name, managed }) => name === idOrName && !managed);
  const [one, ...more] = matches;
  if (one === undefined)
    throw refused(
      idOrName,
      'it was not found in this project; choose one from the manageable list',
    );
  if (more.length > 0) throw refused(idOrName, 'the name is ambiguous; use source-id');
  if (one.unsafe !== undefined) throw refused(idOrName, one.unsafe);
  return one;
}

function refused(reference: string, why: string) {
  return volumeFailure('invalid-input', {
    why: `Manage existing failed due to invalid backend reference ${reference}: ${why}`,
  });
}

/** The host is required, and there is only one. */
export function checkHost(core: VolumeCore, host: string | null | undefined): void {
  if (!host) throw volumeFailure('refused', { why: 'Host field is missing.' });
  const known = [core.host, `${core.host}@pileus`, poolOf(core)];
  if (!known.includes(host))
    throw volumeFailure('unavailable', { why: `Host '${host}' not found` });
}

const sortKeys = ['reference', 'size'];

export function manageableView(
  core: VolumeCore,
  request: Request,
  all: readonly Manageable[],
  full: boolean,
): View[] {
  const { query } = request;
  checkHost(core, query.get('host'));
  const [key = '', direction = ''] = (query.get('sort') ?? '').split(':');
  const by = key || query.get('sort_key') || 'reference';
  if (!sortKeys.includes(by))
    throw volumeFailure('invalid-input', { why: `Invalid sort keys passed: ${by.slice(0, 64)}` });
  const ascending = (direction || query.get('sort_dir')) === 'asc' ? 1 : -1;
  const order = (a: Manageable, b: Manageable) =>
    (by === 'size' && a.sizeGib !== b.sizeGib ? a.sizeGib - b.sizeGib : a.id < b.id ? -1 : 1) *
    ascending;
  const rows = all.toSorted(order);
  const marker = query.get('marker');
  const from = marker === null ? 0 : rows.findIndex(({ id }) => marker.includes(id)) + 1;
  const { pageMax } = core.settings;
  const refuse = (text: string) => volumeFailure('invalid-input', { why: `${text} is no number` });
  const offset = from + (wholeNumber(query.get('offset'), refuse) ?? 0);
  const limit = Math.min(wholeNumber(query.get('limit'), refuse) ?? pageMax, pageMax);
  return rows.slice(offset, offset + limit).map((one) => viewOf(one, full));
}

function viewOf(one: Manageable, full: boolean): View {
  return {
    reference: { 'source-id': one.id },
    size: one.sizeGib,
    safe_to_manage: one.unsafe === undefined,
    ...(one.volumeId === undefined ? {} : { source_reference: { 'source-id': one.volumeId } }),
    ...(full
      ? {
          reason_not_safe: one.unsafe ?? null,
          cinder_id: one.managed ? one.id : null,
          extra_info: one.name === '' ? null : { name: one.name },
        }
      : {}),
  };
}

export const bootableOf = (value: unknown): 0 | 1 => (flagOf(value, 'bootable') ? 1 : 0);
