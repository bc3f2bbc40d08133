/** Creates a volume from any source, in one step of the engine. */

import Type, { type Static } from 'typebox';
import { Failure } from '#common';
import { declareWorkflow, rerunLater, type Workflow } from '#core/operations';
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { EngineReplacement, EngineTypeSettings } from '../engine.ts';
import { ensureVolumeKey, holdBackupKey, releaseKey } from '../key-holders.ts';
import { findTarget, isReplicated } from '../mirrors/mirror-rules.ts';
import { tightened } from '../own-limits.ts';
import { findRow, type Reader, requireType } from '../rows.ts';
import { engineQos, engineTypeSettings, findUnmetSpec } from '../specs.ts';
import { finishRowOperation, markCreated } from '../status/operations.ts';
import type { VolumeRow } from '../tables.ts';
import { recordOf, theBackup } from './backup-records.ts';
import { ignoreMissingResource } from './missing.ts';

const source = Type.Union([
  Type.Object({ kind: Type.Literal('empty') }),
  Type.Object({
    kind: Type.Literal('volume'),
    volumeId: Type.String(),
    atMs: Type.Optional(Type.Number()),
  }),
  Type.Object({
    kind: Type.Literal('snapshot'),
    volumeId: Type.String(),
    snapshotId: Type.String(),
  }),
  Type.Object({
    kind: Type.Literal('image'),
    imageId: Type.String(),
    /** The image's volume, so that deactivating or deleting the image does not stop the clone. */
    volumeId: Type.Optional(Type.String()),
  }),
  Type.Object({ kind: Type.Literal('backup'), backupId: Type.String() }),
  Type.Object({
    kind: Type.Literal('object'),
    object: Type.Object({
      account: Type.String(),
      container: Type.String(),
      object: Type.String(),
      etag: Type.String(),
      sizeBytes: Type.Number(),
      isManifest: Type.Optional(Type.Boolean()),
      segmentsDigest: Type.Optional(Type.String()),
    }),
  }),
]);
const limits = Type.Object({
  iops: Type.Optional(Type.Number()),
  bytesPerS: Type.Optional(Type.Number()),
});
const input = Type.Object({ volumeId: Type.String(), source, limits: Type.Optional(limits) });
export type CreateInput = Static<typeof input>;

// A restore transfers a whole disk, and so may the copy of an image or an object.
export const transferTimeoutMs = 24 * 3_600_000;

type Report = (done: number, total: number, unit?: string) => void;

export function createVolumeWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.create',
    input,
    steps: [
      {
        name: 'make',
        timeoutMs: transferTimeoutMs,
        retriesMax: 5,
        run: async ({ input, operation, progress, signal }) => {
          const row = await requireVolumeRow(core, input.volumeId);
          await refuseUnfit(core, row.type_id);
          const step = { signal, progress, limits: input.limits };
          const created = await makeVolume(core, row, input.source, step);
          if (!created) return rerunLater(operation, core.clock);
          return { commit: (transaction) => markCreated(transaction, 'volume', row.id, operation) };
        },
        undo: async ({ input: { volumeId } }) => {
          await ignoreMissingResource(() => core.engine.delete(volumeId, { force: true }));
          const row = await findRow(core.db, 'volume', volumeId);
          await releaseKey(core, row?.encryption_key_id, { kind: 'volumes', id: volumeId });
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}

/**
 * Creates the engine's volume, or with `replace` its new content. Idempotent. Returns false while
 * the image's disk is still being created.
 */
export async function makeVolume(
  core: VolumeCore,
  row: VolumeRow,
  from: CreateInput['source'],
  step: {
    readonly signal: AbortSignal;
    readonly progress: Report;
    readonly replace?: EngineReplacement;
    readonly limits?: CreateInput['limits'] | undefined;
  },
): Promise<boolean> {
  const ofType = await typeSettingsOf(core, row.type_id);
  const terms = { ...ofType, qos: tightened(ofType.qos, step.limits, row.size_gib) };
  const backup = from.kind === 'backup' ? await theBackup(core, from.backupId) : undefined;
  const keyId = backup?.encryption_key_id ?? null;
  if (keyId !== null) await holdBackupKey(core, row);
  else await ensureVolumeKey(core, row);
  const { replace } = step;
  const common = { ...contentFor(row), ...(replace === undefined ? {} : { replace }) };
  if (from.kind !== 'backup') {
    const source = await engineSource(core, from);
    if (source === undefined) return false;
    await core.engine.create({ ...common, ...source, ...terms });
    return true;
  }
  await core.engine.restore({
    ...common,
    ...(await recordOf(core, from.backupId)),
    keyId,
    ...(row.encryption_key_id === null ? {} : { newKeyId: row.encryption_key_id }),
    signal: step.signal,
    onProgress: ({ doneBytes, totalBytes }) => step.progress(doneBytes, totalBytes, 'bytes'),
  });
  await core.engine.change(row.id, terms);
  return true;
}

export function contentFor(row: VolumeRow) {
  const { id, encryption_key_id: keyId } = row;
  return {
    id,
    name: row.name || id,
    project: row.project_id,
    sizeBytes: row.size_gib * 2 ** 30,
    ...(keyId === null ? {} : { encryption: { keyId, cipher: 'aes-256-xts' } as const }),
  };
}

/** The QoS, retention and durability of a type's volumes. */
export async function typeSettingsOf(
  core: VolumeCore,
  typeId: string,
): Promise<EngineTypeSettings> {
  const type = await requireType(core.db, typeId);
  const [qos] = await findRows(core.db, 'volume_qos', { id: type.qos_id ?? '' });
  return { qos: engineQos(qos), ...engineTypeSettings(type.specs_json) };
}

async function engineSource(core: VolumeCore, from: CreateInput['source']) {
  if (from.kind === 'snapshot')
    return { from: { volume: from.volumeId, snapshot: from.snapshotId } };
  if (from.kind === 'object') return { from: { bytes: core.objects.bytes(from.object) } };
  if (from.kind === 'volume') {
    const { volumeId: volume, atMs } = from;
    return { from: atMs === undefined ? { volume } : { volume, atMs } };
  }
  if (from.kind !== 'image') return {};
  const volume = from.volumeId ?? (await core.images.volumeOf(from.imageId));
  return volume === undefined ? undefined : { from: { volume } };
}

/** The only backend must meet the type's extra specs, as in Cinder's capabilities filter. */
async function refuseUnfit(core: VolumeCore, typeId: string): Promise<void> {
  const type = await requireType(core.db, typeId);
  const target = isReplicated(type) ? await findTarget(core, type) : undefined;
  const unfit = findUnmetSpec(type.specs_json, target !== undefined);
  if (unfit === undefined) return;
  throw new Failure(
    'conflict',
    'no-valid-backend',
    'schedule allocate volume:Could not find any available weighted backend.',
    { facts: { spec: unfit } },
  );
}

export async function requireVolumeRow(
  { db }: { readonly db: Reader },
  volumeId: string,
): Promise<VolumeRow> {
  const row = await findRow(db, 'volume', volumeId);
  if (row !== undefined) return row;
  throw new Failure(
    'missing',
    'volume-row-missing',
    'The volume was deleted during the operation. Choose another volume',
    {
      facts: { volumeId },
    },
  );
}
