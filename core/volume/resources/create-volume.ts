/** Creates a volume: empty, or from a volume, a snapshot, an image or a backup. */
import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import { closedObject, type ImageSource, type Route } from '#core/api';
import { restoredColumns } from '../backed-up-volume.ts';
import { callerOf, flagOf, projectOf, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { notFound, volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { asOfName, retainedInstant } from '../instants.ts';
import { findObject, fromObjectName } from '../object-sources.ts';
import { insertVolume, refuseTooLarge } from '../quotas.ts';
import { imageMetadata } from '../reimage.ts';
import { blankVolumeColumns, newRowColumns, type Reader, visibleRow } from '../rows.ts';
import { typeAllowsMultiattach } from '../specs.ts';
import { beginRowOperation } from '../status/operations.ts';
import type { BackupRow, TypeRow, VolumeRow } from '../tables.ts';
import { refuseTakenName, uniqueName } from '../unique-names.ts';
import { volumeDetailsOf } from '../volume-details.ts';
import type { CreateInput } from '../workflows/create-volume.ts';
import { checkGroup } from './groups/group-changes.ts';
import { refuseDisabled } from './services.ts';
import { encryptionOf } from './types/type-encryption.ts';
import { defaultType, findType, visibleType } from './types/types.ts';
import { volumeView } from './volume-views.ts';

const volumeFields = {
  ...fields.described,
  display_name: fields.optional(fields.text),
  display_description: fields.optional(fields.text),
  volume_type: fields.optional(fields.text),
  metadata: fields.optional(fields.metadata),
  snapshot_id: fields.optional(fields.uuid),
  source_volid: fields.optional(fields.uuid),
  consistencygroup_id: fields.optional(fields.uuid),
  group_id: fields.optional(fields.text),
  backup_id: fields.optional(fields.uuid),
  size: fields.optional(fields.sizeGib),
  availability_zone: fields.optional(fields.text),
  multiattach: Type.Optional(fields.flagOrNull),
  image_id: fields.optional(fields.text),
  imageRef: fields.optional(fields.text),
};
const limit = Type.Optional(Type.String({ pattern: '^[1-9][0-9]{0,14}$' }));
/** Cinder's scheduler hints are accepted and ignored, because there is one backend. */
const hints = Type.Object({
  [asOfName]: Type.Optional(Type.String({ maxLength: 64 })),
  [fromObjectName]: Type.Optional(Type.String({ minLength: 1, maxLength: 4_096 })),
  [uniqueName]: Type.Optional(fields.flag),
  'pileus:encrypted': Type.Optional(fields.flag),
  'pileus:iops': limit,
  'pileus:bytes-per-second': limit,
});
type Hints = Static<typeof hints>;
const createBody = closedObject({
  volume: Type.Object(volumeFields),
  'OS-SCH-HNT:scheduler_hints': fields.optional(hints),
});
type VolumeSpec = Static<typeof createBody>['volume'];

interface Source {
  readonly input: CreateInput['source'];
  readonly kind: string;
  /** The minimum size. It is also the default, except for an image. */
  readonly gib?: number;
  readonly typeId?: string;
  readonly image?: ImageSource;
  readonly row: Partial<VolumeRow>;
}

export function createVolumeRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return scoped.post('/volumes', {
    policy: 'volume:create',
    body: createBody,
    handle: async (request) => {
      const spec = request.body.volume;
      refuseUnknown(request, spec);
      const projectId = projectOf(request);
      const schedulerHints = request.body['OS-SCH-HNT:scheduler_hints'] ?? {};
      const source = await sourceOf(core, request, spec, schedulerHints);
      const type = await typeOf(core, request, spec, source, projectId);
      const groupId =
        (request.version.minor >= 13 ? spec.group_id || null : null) ??
        spec.consistencygroup_id ??
        null;
      const ofType = rowOf(core, request, spec, source, type);
      const wantsKey = flagOf(schedulerHints['pileus:encrypted'], 'pileus:encrypted');
      const keyId = ofType.encryption_key_id ?? (wantsKey ? core.newId() : null);
      const row: VolumeRow = { ...ofType, group_id: groupId, encryption_key_id: keyId };
      await refuseDisabled(core);
      await refuseTooLarge(core, projectId, row.size_gib);
      await core.changeOf(projectId, async (transaction) => {
        if (groupId !== null) await checkGroup(transaction, request, groupId, type);
        await refuseTakenName(transaction, 'volume', row, schedulerHints[uniqueName]);
        await refuseLeaving(transaction, request, { source: source.input, copy: row });
        await insertVolume(core, transaction, row, type.name);
        await beginRowOperation(core, transaction, request, {
          table: 'volume',
          id: row.id,
          kind: source.kind,
          workflow: 'volume.create',
          input: { volumeId: row.id, source: source.input, ...limitsIn(schedulerHints) },
          projectId,
        });
      });
      const created = await visibleRow(core.db, request, 'volume', row.id);
      return {
        status: 202,
        body: { volume: volumeView(request, await volumeDetailsOf(core.db, created)) },
      };
    },
  });
}

function limitsIn(given: Hints): Pick<CreateInput, 'limits'> {
  const { 'pileus:iops': iops, 'pileus:bytes-per-second': bytesPerS } = given;
  const limits = {
    ...(iops && { iops: Number(iops) }),
    ...(bytesPerS && { bytesPerS: Number(bytesPerS) }),
  };
  return Object.keys(limits).length === 0 ? {} : { limits };
}

/** Refuses a source that is changing. Later, its deletion or extension is refused instead. */
async function refuseLeaving(
  transaction: Tx,
  request: Request,
  { source, copy }: { readonly source: CreateInput['source']; readonly copy: VolumeRow },
): Promise<void> {
  if (source.kind === 'backup') await usableBackup(transaction, request, source.backupId);
  if (source.kind === 'snapshot') {
    const row = await visibleRow(transaction, request, 'volume_snapshot', source.snapshotId);
    if (row.operation_id !== null) throw notFound('Snapshot', source.snapshotId);
  }
  if (source.kind === 'snapshot' || source.kind === 'volume') {
    // It may just have been transferred to another project.
    const row = await visibleRow(transaction, request, 'volume', source.volumeId);
    if (row.operation_kind === 'volume.delete') throw notFound('Volume', source.volumeId);
    const changing = row.operation_id !== null || row.size_gib > copy.size_gib;
    if (source.kind === 'volume' && changing)
      throw volumeFailure('invalid-volume', {
        why: `Source volume ${row.id} changed during the request. Retry when it is available.`,
      });
  }
}

function refuseUnknown(request: Request, spec: VolumeSpec): void {
  const known = new Set(Object.keys(volumeFields));
  const other = Object.keys(spec).find((name) => !known.has(name));
  if (other !== undefined && request.version.minor >= 53)
    throw volumeFailure('schema-invalid', {
      detail: `Additional properties are not allowed ('${other}' was unexpected)`,
    });
  if (flagOf(spec.multiattach, 'multiattach'))
    throw volumeFailure('refused', {
      why: 'multiattach parameter has been removed. The default behavior is to use multiattach enabled volume types. Contact your administrator to create a multiattach enabled volume type and use it to create multiattach volumes.',
    });
}

async function sourceOf(
  core: VolumeCore,
  request: Request,
  spec: VolumeSpec,
  schedulerHints: Hints,
): Promise<Source> {
  const image = spec.imageRef ?? spec.image_id;
  const backupId = request.version.minor >= 47 ? spec.backup_id : undefined;
  const object = schedulerHints[fromObjectName];
  const asOf = schedulerHints[asOfName];
  const named = [spec.snapshot_id, spec.source_volid, image, backupId, object].filter(Boolean);
  if (named.length > 1)
    throw volumeFailure('refused', {
      why: 'May specify only one of snapshot, source volume, image or backup!',
    });
  if (spec.snapshot_id) return fromSnapshot(core, request, spec.snapshot_id);
  if (spec.source_volid) return fromVolume(core, request, spec.source_volid, asOf);
  if (asOf !== undefined)
    throw volumeFailure('invalid-input', {
      why: `The scheduler hint ${asOfName} needs a source volume. Set source_volid.`,
    });
  if (object !== undefined) return fromObject(core, request, object);
  if (image) return fromImage(core, request, image);
  if (backupId) return fromBackup(core, request, backupId);
  return { input: { kind: 'empty' }, kind: 'volume.create', row: {} };
}

async function fromSnapshot(core: VolumeCore, request: Request, id: string): Promise<Source> {
  const snapshot = await visibleRow(core.db, request, 'volume_snapshot', id);
  if (snapshot.made === 0 || snapshot.operation_id !== null)
    throw volumeFailure('invalid-snapshot', {
      why: "Originating snapshot status must be one of 'available' values",
    });
  const volume = await visibleRow(core.db, request, 'volume', snapshot.volume_id);
  return {
    input: { kind: 'snapshot', volumeId: snapshot.volume_id, snapshotId: id },
    kind: 'volume.create',
    gib: snapshot.size_gib,
    typeId: volume.type_id,
    row: { snapshot_id: id, ...inherited(volume) },
  };
}

async function fromVolume(
  core: VolumeCore,
  request: Request,
  id: string,
  asOf: string | undefined,
): Promise<Source> {
  const volume = await visibleRow(core.db, request, 'volume', id);
  const { status } = await volumeDetailsOf(core.db, volume);
  if (status !== 'available' && status !== 'in-use')
    throw volumeFailure('invalid-volume', {
      why: "Originating volume status must be one of 'available, in-use' values",
    });
  const when = asOf === undefined ? {} : { atMs: await retainedInstant(core, id, asOf) };
  return {
    input: { kind: 'volume', volumeId: id, ...when },
    kind: 'volume.create',
    gib: volume.size_gib,
    typeId: volume.type_id,
    row: { source_volid: id, ...inherited(volume) },
  };
}

async function fromObject(core: VolumeCore, request: Request, uri: string): Promise<Source> {
  const object = await findObject(core, request, uri);
  return {
    input: { kind: 'object', object: { ...object, isManifest: object.isManifest === true } },
    // Blobs that cannot be shared are copied, which takes time.
    kind: 'volume.download',
    gib: Math.ceil(object.sizeBytes / 2 ** 30),
    row: {},
  };
}

function inherited(volume: VolumeRow): Partial<VolumeRow> {
  return {
    bootable: volume.bootable,
    image_metadata_json: volume.image_metadata_json,
    encryption_key_id: volume.encryption_key_id,
  };
}

async function fromImage(core: VolumeCore, request: Request, ref: string): Promise<Source> {
  const id = ref.split('/').at(-1) ?? ref;
  const image = await findImage(core, request, id);
  return {
    input: { kind: 'image', imageId: id, ...(image.volumeId && { volumeId: image.volumeId }) },
    kind: 'volume.download',
    gib: Math.max(Math.ceil(image.virtualBytes / 2 ** 30), image.minDiskGib),
    image,
    row: { bootable: 1, image_metadata_json: JSON.stringify(imageMetadata(image)) },
  };
}

export async function findImage(
  core: VolumeCore,
  request: Request,
  id: string,
): Promise<ImageSource> {
  try {
    return await core.images.find(id, callerOf(request).token);
  } catch (error) {
    if (isFailure(error) && error.kind === 'missing')
      throw volumeFailure('refused', {
        why: `Invalid image identifier or unable to access requested image: ${id}`,
      });
    if (isFailure(error) && error.kind === 'conflict')
      throw volumeFailure('invalid-input', { why: `Image ${id} is not active.` });
    throw error;
  }
}

async function usableBackup(db: Reader, request: Request, id: string): Promise<BackupRow> {
  const backup = await visibleRow(db, request, 'volume_backup', id);
  if (backup.record_json !== null && backup.operation_id === null) return backup;
  throw volumeFailure('invalid-backup', {
    why: 'Backup status must be available to be used for creating a volume.',
  });
}

async function fromBackup(core: VolumeCore, request: Request, id: string): Promise<Source> {
  const backup = await usableBackup(core.db, request, id);
  return {
    input: { kind: 'backup', backupId: id },
    kind: 'volume.restore',
    gib: backup.size_gib,
    row: {
      ...restoredColumns(backup.volume_json),
      encryption_key_id: backup.encryption_key_id,
    },
  };
}

async function typeOf(
  core: VolumeCore,
  request: Request,
  spec: VolumeSpec,
  source: Source,
  projectId: string,
): Promise<TypeRow> {
  const requested = spec.volume_type;
  if (requested) return await visibleType(core.db, request, requested);
  if (source.typeId !== undefined) {
    const same = await findType(core.db, source.typeId);
    if (same !== undefined) return same;
  }
  return await defaultType(core, projectId);
}

function rowOf(
  core: VolumeCore,
  request: Request,
  spec: VolumeSpec,
  source: Source,
  type: TypeRow,
): VolumeRow {
  const sizeGib = sizeOf(spec, source);
  const zone = spec.availability_zone ?? core.settings.zone;
  if (zone !== core.settings.zone && zone !== '')
    throw volumeFailure('invalid-input', { why: `Availability zone '${zone}' is invalid.` });
  const encrypted = encryptionOf(type) !== undefined || Boolean(source.row.encryption_key_id);
  const id = core.newId();
  return {
    ...blankVolumeColumns,
    id,
    project_id: projectOf(request),
    user_id: callerOf(request).userId,
    name: fields.trimmed(spec.name ?? spec.display_name),
    description: fields.trimmed(spec.description ?? spec.display_description),
    size_gib: sizeGib,
    type_id: type.id,
    zone: core.settings.zone,
    multiattach: typeAllowsMultiattach(type) ? 1 : 0,
    metadata_json: JSON.stringify(spec.metadata ?? {}),
    ...newRowColumns(core.clock.nowUs(), 0),
    ...source.row,
    // The request overrides the source.
    ...(spec.metadata ? { metadata_json: JSON.stringify(spec.metadata) } : {}),
    // A restored volume keeps the key with which its backup is encrypted.
    encryption_key_id:
      source.input.kind === 'backup' && source.row.encryption_key_id
        ? source.row.encryption_key_id
        : encrypted
          ? core.newId()
          : null,
  };
}

function sizeOf(spec: VolumeSpec, source: Source): number {
  const requested =
    spec.size === undefined || spec.size === null ? undefined : fields.gibOf(spec.size);
  if (requested === undefined) {
    if (source.gib !== undefined && source.image === undefined) return source.gib;
    throw volumeFailure('invalid-input', {
      why: 'Invalid volume size provided for create request: None (size argument must be an integer (or string representation of an integer) and greater than zero).',
    });
  }
  if (source.gib === undefined || requested >= source.gib) return requested;
  if (source.image !== undefined)
    throw volumeFailure('invalid-input', {
      why: `Size of specified image ${source.gib}GB is larger than volume size ${requested}GB.`,
    });
  throw volumeFailure('invalid-input', {
    why: `Volume size '${requested}GB' cannot be smaller than the source's size ${source.gib}GB. They must be >= original size.`,
  });
}
