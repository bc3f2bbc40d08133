/** The routes of volume backups, including restore, export and import. */
import { Buffer } from 'node:buffer';
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { isFailure } from '#common';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { findRow, insertRows, updateRows } from '#core/state';
import { backedUpVolume } from '../../backed-up-volume.ts';
import {
  callerOf,
  flagOf,
  listingRoutes,
  parameter,
  projectOf,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import type { EngineBackupRecord } from '../../engine.ts';
import { unknownAction, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { holdKey } from '../../key-holders.ts';
import { listRows, type Page } from '../../listing.ts';
import { backupAmounts, reserveVolumeQuota } from '../../quotas.ts';
import { newRowColumns, setOperationColumns, targetOf, visibleRow } from '../../rows.ts';
import { beginRowOperation } from '../../status/operations.ts';
import { overrideStatus } from '../../status/status-override.ts';
import { recordVolumeUsage, relabel } from '../../status/usage.ts';
import type { BackupRow } from '../../tables.ts';
import { atLeast } from '../../versions.ts';
import { pageReply } from '../../views.ts';
import { backupsSharingContainer, parseRecord } from '../../workflows/backup-records.ts';
import { backupDetail, backupSummary, readDependents } from './backup-views.ts';
import { beginBackup, checkBackupContainer, createBackupBody } from './create-backup.ts';
import { beginRestore } from './restore-backup.ts';

/** Segments separated by slashes. None may be empty, `.` or `..`. */
const objectPrefix = Type.String({
  maxLength: 1024,
  pattern: '^(?!\\.{1,2}(/|$))[A-Za-z0-9._-]+(/(?!\\.{1,2}(/|$))[A-Za-z0-9._-]+)*$',
});

/** An exported record: the engine's record and the service's own fields. */
const exported = Type.Object({
  version: Type.Literal(1),
  id: fields.uuid,
  volume_id: fields.uuid,
  name: fields.nullable(fields.text),
  description: fields.nullable(fields.text),
  size: Type.Integer({ minimum: 1 }),
  /** The project that owns the container. */
  project_id: Type.Optional(Type.String({ pattern: '^[0-9a-zA-Z-]{1,64}$' })),
  container: Type.String({ minLength: 1, maxLength: 255 }),
  data_at_us: Type.Integer({ minimum: 0 }),
  encryption_key_id: Type.Optional(fields.uuid),
  volume: Type.Optional(backedUpVolume),
  record: Type.Object({
    id: Type.String({ maxLength: 64 }),
    volume: Type.String({ maxLength: 64 }),
    snapshot: Type.String({ maxLength: 64 }),
    sizeBytes: Type.Integer({ minimum: 0 }),
    createdUs: Type.Integer({ minimum: 0 }),
    prefix: objectPrefix,
    chain: Type.Array(objectPrefix, {
      maxItems: 10_000,
    }),
    objects: Type.Integer({ minimum: 0 }),
    changedBytes: Type.Integer({ minimum: 0 }),
    shippedBytes: Type.Integer({ minimum: 0 }),
  }),
});
/** Tools expect the name of a Cinder driver. Older records carry the other name. */
const service = 'cinder.backup.drivers.pileus';
const services = [service, 'pileus'];

export function backupRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume_backup', 'backup_id');
  const theBackup = (request: Request, from: typeof db | Tx = db) =>
    visibleRow(from, request, 'volume_backup', parameter(request, 'backup_id'));
  const list = (full: boolean) => async (request: Request) => {
    const page = await listBackups(core, request);
    const dependents = full ? await readDependents(db, page.rows) : new Set<string>();
    return pageReply(request, 'backups', page, (row) =>
      full ? backupDetail(request, row, dependents) : backupSummary(request, row),
    );
  };
  return [
    ...listingRoutes('/backups', { policy: 'backup:get_all' }, list),
    ...scoped.post('/backups', {
      policy: 'backup:create',
      body: createBackupBody,
      handle: async (request) => {
        const row = await beginBackup(core, request, request.body.backup);
        return { status: 202, body: { backup: backupSummary(request, row) } };
      },
    }),
    ...scoped.get('/backups/:backup_id', {
      policy: 'backup:get',
      target,
      handle: async (request) => {
        const row = await theBackup(request);
        return { body: { backup: backupDetail(request, row, await readDependents(db, [row])) } };
      },
    }),
    ...scoped.put('/backups/:backup_id', {
      policy: 'backup:update',
      versions: { from: '3.9' },
      target,
      body: closedObject({
        backup: closedObject({
          ...fields.described,
          metadata: fields.optional(fields.metadata),
        }),
      }),
      handle: async (request) => {
        const row = await theBackup(request);
        const spec = request.body.backup;
        const metadata = atLeast(request, 'backupMetadata') ? spec.metadata : undefined;
        const after = {
          ...(spec.name === undefined ? {} : { name: fields.trimmed(spec.name) }),
          ...(spec.description === undefined
            ? {}
            : { description: fields.trimmed(spec.description) }),
          ...(metadata ? { metadata_json: JSON.stringify(metadata) } : {}),
          updated_at_us: core.clock.nowUs(),
        };
        await core.change(async (tx) => {
          await updateRows(tx, 'volume_backup', { id: row.id }, after);
          if (metadata) await relabel(tx, 'backup', row.id);
        });
        return { body: { backup: backupSummary(request, { ...row, ...after }) } };
      },
    }),
    ...scoped.delete('/backups/:backup_id', {
      policy: 'backup:delete',
      target,
      handle: async (request) => {
        await core.change(async (transaction) =>
          beginBackupDelete(core, transaction, request, await theBackup(request, transaction)),
        );
        return { status: 202 };
      },
    }),
    ...scoped.post('/backups/:backup_id/restore', {
      policy: 'backup:restore',
      target,
      body: closedObject({
        restore: fields.nullable(
          closedObject({
            name: fields.optional(fields.text),
            volume_id: fields.optional(fields.uuid),
          }),
        ),
      }),
      handle: async (request) => {
        const row = await theBackup(request);
        const volume = await beginRestore(core, request, row, request.body.restore ?? {});
        const restore = { backup_id: row.id, volume_id: volume.id, volume_name: volume.name };
        return { status: 202, body: { restore } };
      },
    }),
    ...scoped.get('/backups/:backup_id/export_record', {
      policy: 'backup:export-import',
      target,
      handle: async (request) => ({
        body: { 'backup-record': exportRecord(await theBackup(request)) },
      }),
    }),
    ...scoped.post('/backups/import_record', {
      policy: 'backup:backup-import',
      body: closedObject({
        'backup-record': closedObject({
          backup_service: Type.String({ minLength: 1, maxLength: 255 }),
          backup_url: Type.String({ minLength: 1, maxLength: 262_144 }),
        }),
      }),
      handle: async (request) => {
        const row = await importRecord(core, request, request.body['backup-record']);
        return { status: 201, body: { backup: backupSummary(request, row) } };
      },
    }),
    ...scoped.post('/backups/:backup_id/action', {
      policy: 'backup:get',
      target,
      body: Type.Object({}, { minProperties: 1, maxProperties: 1 }),
      handle: (request) => backupAction(core, request, theBackup),
    }),
  ];
}

export async function beginBackupDelete(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  row: BackupRow,
  { force = false } = {},
): Promise<void> {
  if (row.operation_id !== null)
    throw volumeFailure('invalid-backup', { why: 'Backup status must be available or error' });
  const child = await findRow(transaction, 'volume_backup', { parent_id: row.id }, ['id']);
  // Imported backups have no parent row, but may still need this backup's objects.
  const others = await backupsSharingContainer(transaction, row);
  const own = row.record_json === null ? undefined : parseRecord(row.record_json).prefix;
  if (child !== undefined || others.some(({ chain }) => own !== undefined && chain.includes(own)))
    throw volumeFailure('invalid-backup', {
      why: 'Incremental backups exist for this backup.',
    });
  await beginRowOperation(core, transaction, request, {
    table: 'volume_backup',
    id: row.id,
    kind: 'backup.delete',
    input: { backupId: row.id, volumeId: row.volume_id, force },
    projectId: row.project_id,
  });
}

async function backupAction(
  core: VolumeCore,
  request: Request<object>,
  theBackup: (request: Request, from?: Tx) => Promise<BackupRow>,
): Promise<ApiReply> {
  const [name = ''] = Object.keys(request.body);
  const rules: Readonly<Record<string, string>> = {
    'os-reset_status': 'volume_extension:backup_admin_actions:reset_status',
    'os-force_delete': 'volume_extension:backup_admin_actions:force_delete',
  };
  const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
  if (rule === undefined) throw unknownAction(name);
  if (!request.may(rule)) throw volumeFailure('forbidden-action', { action: rule });
  await core.change(async (transaction) => {
    const row = await theBackup(request, transaction);
    const input: unknown = Reflect.get(Reflect.get(request.body, name) ?? {}, 'status');
    if (name === 'os-force_delete')
      return beginBackupDelete(core, transaction, request, row, { force: true });
    await overrideStatus(transaction, 'volume_backup', row.id, input);
    // A backup exists if it has a record.
    const made = row.record_json === null ? 0 : 1;
    await setOperationColumns(transaction, 'volume_backup', row.id, { made });
  });
  return { status: 202 };
}

function exportRecord(row: BackupRow): { backup_service: string; backup_url: string } {
  if (row.record_json === null)
    throw volumeFailure('invalid-backup', {
      why: 'Backup status must be available and not error.',
    });
  const document = {
    version: 1,
    id: row.id,
    volume_id: row.volume_id,
    name: row.name,
    description: row.description,
    size: row.size_gib,
    project_id: row.place_project_id ?? row.project_id,
    container: row.container,
    data_at_us: row.data_at_us,
    ...(row.encryption_key_id === null ? {} : { encryption_key_id: row.encryption_key_id }),
    volume: JSON.parse(row.volume_json) as unknown,
    record: JSON.parse(row.record_json) as unknown,
  };
  return {
    backup_service: service,
    backup_url: Buffer.from(JSON.stringify(document)).toString('base64'),
  };
}

async function importRecord(
  core: VolumeCore,
  request: Request,
  input: { readonly backup_service: string; readonly backup_url: string },
): Promise<BackupRow> {
  if (!services.includes(input.backup_service))
    throw volumeFailure('invalid-backup', {
      why: `backup service ${input.backup_service.slice(0, 64)} is unknown. Use the backup_service of the exported record.`,
    });
  const document = parseExported(input.backup_url);
  const projectId = projectOf(request);
  const [container, location] = await locationOf(core, request, document);
  const keyId = document.encryption_key_id ?? null;
  if (keyId !== null && !(await core.keys.owned(keyId, projectId)))
    throw volumeFailure('invalid-backup', {
      why: 'this project does not have the encryption key of the backup. Import it into the project that owns the key.',
    });
  const now = core.clock.nowUs();
  const row: BackupRow = {
    id: document.id,
    volume_id: document.volume_id,
    project_id: projectId,
    user_id: callerOf(request).userId,
    name: document.name,
    description: document.description,
    size_gib: document.size,
    container,
    place_project_id: location === projectId ? null : location,
    parent_id: null,
    snapshot_id: null,
    // No pin, so deleting the import never deletes the snapshot that the record names.
    pin_id: '',
    metadata_json: '{}',
    record_json: JSON.stringify(document.record),
    encryption_key_id: keyId,
    volume_json: JSON.stringify(document.volume ?? {}),
    zone: core.settings.zone,
    data_at_us: document.data_at_us,
    ...newRowColumns(now, 1),
  };
  await core.changeOf(projectId, async (transaction) => {
    const present = await findRow(transaction, 'volume_backup', { id: row.id }, ['id']);
    if (present !== undefined)
      throw volumeFailure('invalid-backup', { why: `Backup already exists in database.` });
    await reserveVolumeQuota(core, transaction, projectId, row.id, backupAmounts(row.size_gib));
    await insertRows(transaction, 'volume_backup', row);
    await recordVolumeUsage(core, transaction, 'backup', row.id);
  });
  await holdKey(core, keyId, { kind: 'backups', id: row.id });
  return row;
}

/**
 * Locates an imported backup: in its original container or, if it was sent to this cloud as
 * `TARGET:BUCKET`, in the project's container of that name. Its data must be there too.
 */
async function locationOf(
  core: VolumeCore,
  request: Request,
  document: Static<typeof exported>,
): Promise<readonly [container: string, project: string]> {
  const own = projectOf(request);
  const { project_id: creator = own } = document;
  // An administrator may import any project's record.
  const projectIds = callerOf(request).isAdmin ? new Set([own, creator]) : [own];
  let refusal: unknown;
  for (const project of projectIds) {
    try {
      return [await containerOf(core, project, document), project];
    } catch (error) {
      if (!isFailure(error, 'invalid')) throw error;
      refusal = error;
    }
  }
  throw refusal;
}

async function containerOf(
  core: VolumeCore,
  projectId: string,
  document: { readonly container: string; readonly record: EngineBackupRecord },
): Promise<string> {
  const { container, record } = document;
  const bucket = container.slice(container.indexOf(':') + 1);
  let refusal: unknown;
  for (const name of new Set([container, bucket])) {
    try {
      checkBackupContainer(core, projectId, name);
      const store = core.backups.open(projectId, name);
      await core.engine.checkBackup({ record, store, isBrief: true });
      return name;
    } catch (error) {
      if (!isFailure(error) || !['missing', 'corrupt', 'invalid'].includes(error.kind)) throw error;
      refusal = error;
    }
  }
  throw volumeFailure(
    'invalid-backup',
    {
      why: "the objects of the backup were not found. Copy its volume's whole folder to its container first.",
    },
    refusal,
  );
}

function parseExported(url: string) {
  try {
    const document: unknown = JSON.parse(Buffer.from(url, 'base64').toString('utf8'));
    if (Value.Check(exported, document)) return document;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw volumeFailure('invalid-backup', { why: "Can't parse backup record." });
}

function listBackups(core: VolumeCore, request: Request): Promise<Page<BackupRow>> {
  const { query } = request;
  const status = query.get('status');
  const metadata = query.get('metadata');
  const pairs = metadata === null ? [] : Object.entries(fields.parseDictionary(metadata));
  const incremental = query.get('is_incremental');
  return listRows(core, request, 'volume_backup', {
    filters: ['id', 'name', 'volume_id', 'snapshot_id', 'container'],
    sortKeys: ['name', 'size', 'data_timestamp'],
    keep: (batch) =>
      batch.filter((row) => {
        if (status !== null && backupDetail(request, row, new Set()).status !== status)
          return false;
        if (
          incremental !== null &&
          flagOf(incremental, 'is_incremental') !== (row.parent_id !== null)
        )
          return false;
        const present = fields.parseMap(row.metadata_json);
        return pairs.every(([key, value]) => present[key] === value);
      }),
  });
}
