import { type ApiReply, closedObject, type Route, requestedSoftDeleteMs } from '#core/api';
import { findRows, updateRows } from '#core/state';
import {
  flagOf,
  listingRoutes,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../caller.ts';
import type { Tx, VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { withConnections } from '../status/connected.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import { relabel } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import { pageReply } from '../views.ts';
import { type VolumeDetails, volumeDetailsOf } from '../volume-details.ts';
import { refuseClients } from '../writers.ts';
import { cancelDeferredDeletion, releaseDiscarded } from './discarded.ts';
import { refuseFrozen } from './frozen.ts';
import { listVolumes } from './volume-list.ts';
import { volumeDetail, volumeSummary, volumeView } from './volume-views.ts';

const changeable = {
  ...fields.described,
  display_name: fields.optional(fields.text),
  display_description: fields.optional(fields.text),
  metadata: fields.optional(fields.metadata),
};

export function volumeRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume', 'volume_id');
  const theVolume = (request: Request, from: typeof db | Tx = db) =>
    visibleRow(from, request, 'volume', parameter(request, 'volume_id'));
  const shown = async (row: VolumeRow): Promise<VolumeDetails> => {
    const details = await volumeDetailsOf(db, row);
    return (await withConnections(core, [details]))[0] ?? details;
  };
  const detail = async (request: Request, row: VolumeRow): Promise<ApiReply> => ({
    body: { volume: volumeDetail(core, request, await shown(row)) },
  });
  const list = (full: boolean) => async (request: Request) =>
    pageReply(request, 'volumes', await listVolumes(core, request), (details) =>
      full ? volumeDetail(core, request, details) : volumeSummary(request, details),
    );
  return [
    ...listingRoutes('/volumes', { policy: 'volume:get_all' }, list),
    ...scoped.get('/volumes/summary', {
      policy: 'volume:get_all',
      versions: { from: '3.12' },
      handle: async (request) => summaryReply(request, await allVolumes(core, request)),
    }),
    ...scoped.get('/volumes/:volume_id', {
      policy: 'volume:get',
      target,
      handle: async (request) => detail(request, await theVolume(request)),
    }),
    ...scoped.put('/volumes/:volume_id', {
      policy: 'volume:update',
      target,
      body: closedObject({ volume: closedObject(changeable) }),
      handle: async (request) => {
        const { volume } = request.body;
        if (request.version.minor >= 53 && Object.keys(volume).length === 0)
          throw volumeFailure('schema-invalid', {
            detail: 'Invalid input for field/attribute volume. {} does not have enough properties',
          });
        const row = await theVolume(request);
        const name = volume.name ?? volume.display_name;
        const description = volume.description ?? volume.display_description;
        const after = {
          ...(name === undefined ? {} : { name: fields.trimmed(name) }),
          ...(description === undefined ? {} : { description: fields.trimmed(description) }),
          ...(volume.metadata ? { metadata_json: JSON.stringify(volume.metadata) } : {}),
          updated_at_us: core.clock.nowUs(),
        };
        await core.change(async (tx) => {
          await updateRows(tx, 'volume', { id: row.id }, after);
          if (volume.metadata) await relabel(tx, 'volume', row.id);
        });
        const details = await shown({ ...row, ...after });
        return { body: { volume: volumeView(request, details) } };
      },
    }),
    ...scoped.delete('/volumes/:volume_id', {
      policy: 'volume:delete',
      target,
      handle: async (request) => {
        const cascade = flagOf(request.query.get('cascade'), 'cascade');
        const force = request.version.minor >= 23 && flagOf(request.query.get('force'), 'force');
        if (force && !request.may('volume:force_delete', await target(request)))
          throw volumeFailure('forbidden-action', { action: 'volume:force_delete' });
        const requested = flagOf(request.query.get('restorable'), 'restorable');
        const retiredMs = requestedSoftDeleteMs(request.query, (why) =>
          volumeFailure('refused', { why }),
        );
        const isRestorable =
          retiredMs !== undefined || (requested && core.settings.restorableMs > 0);
        if (!force) await refuseClients(core, (await theVolume(request)).id, 'deleted');
        const retained = await core.change(async (transaction) => {
          const row = await theVolume(request, transaction);
          const retainedVolume = await releaseDiscarded(transaction, row);
          await beginDelete(core, transaction, request, retainedVolume.row, {
            cascade,
            force,
            isRestorable,
            retiredMs,
          });
          return retainedVolume.operationId;
        });
        if (retained !== undefined) await cancelDeferredDeletion(core, retained);
        return { status: 202 };
      },
    }),
  ];
}

const deletable = new Set([
  'available',
  'error',
  'error_restoring',
  'error_deleting',
  'error_extending',
]);

export async function beginDelete(
  core: VolumeCore,
  transaction: Tx,
  request: Requester,
  row: VolumeRow,
  how: {
    readonly cascade: boolean;
    readonly force: boolean;
    /** The deletion is deferred, and the volume can be restored until then. */
    readonly isRestorable?: boolean;
    /** Restorable for this long, and not counted against the quota meanwhile. */
    readonly retiredMs?: number | undefined;
  },
): Promise<string> {
  await refuseFrozen(core, transaction);
  refuseMirror(row);
  const details = await volumeDetailsOf(transaction, row);
  refuseUnlessDeletable(details, how);
  await refuseWhileCloning(transaction, 'source_volid', row.id);
  const snapshots = await findRows(transaction, 'volume_snapshot', { volume_id: row.id }, [
    'id',
    'operation_id',
    'group_snapshot_id',
  ]);
  if (snapshots.length > 0 && !how.cascade)
    throw volumeFailure('invalid-volume', {
      why: `Volume still has ${snapshots.length} dependent snapshots.`,
    });
  for (const { id } of snapshots) await refuseWhileCloning(transaction, 'snapshot_id', id);
  if (snapshots.some((snapshot) => snapshot.operation_id !== null))
    throw volumeFailure('invalid-volume', {
      why: 'Volume status must be available or error or error_restoring or error_extending or error_managing and must not have snapshots that an operation works on.',
    });
  const { retiredMs } = how;
  if (retiredMs !== undefined)
    await core.quotas.setAside(transaction, row.id, core.settings.retiredQuotaMultiple);
  const kind = how.isRestorable === true ? 'volume.discard' : 'volume.delete';
  return await beginRowOperation(core, transaction, request, {
    table: 'volume',
    id: row.id,
    kind,
    input: {
      volumeId: row.id,
      cascade: how.cascade,
      ...(how.force && { force: true }),
      ...(retiredMs === undefined ? {} : { retiredMs }),
    },
    projectId: row.project_id,
  });
}

/** Refuses while a volume is being created from this source. */
export async function refuseWhileCloning(
  transaction: Pick<Tx, 'selectFrom'>,
  column: 'source_volid' | 'snapshot_id',
  id: string,
): Promise<void> {
  const copy = await transaction
    .selectFrom('volume')
    .select('id')
    .where(column, '=', id)
    .where('made', '=', 0)
    .where('operation_id', 'is not', null)
    .executeTakeFirst();
  if (copy !== undefined)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${copy.id} is being created from ${id}. Retry when it is available.`,
    });
}

function refuseUnlessDeletable(details: VolumeDetails, how: { readonly force: boolean }): void {
  const { row, status } = details;
  if (row.group_id !== null)
    throw volumeFailure('invalid-volume', {
      why: `Volume cannot be deleted while in group ${row.group_id}. Remove it from the group first.`,
    });
  if (details.attachments.length > 0 && !how.force)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${row.id} is still attached, detach volume first.`,
    });
  if (row.operation_id === null && (how.force || deletable.has(status))) return;
  throw volumeFailure('invalid-volume', {
    why: 'Volume status must be available or error or error_restoring or error_extending or error_managing and must not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be disassociated from snapshots after volume transfer.',
  });
}

async function allVolumes(core: VolumeCore, request: Request): Promise<readonly VolumeDetails[]> {
  const all: VolumeDetails[] = [];
  const query = new URLSearchParams(request.query);
  query.delete('limit');
  for (;;) {
    const page = await listVolumes(core, { ...request, query });
    all.push(...page.rows);
    const last = page.rows.at(-1);
    if (page.next === undefined || last === undefined) return all;
    query.set('marker', last.row.id);
  }
}

function summaryReply(request: Request, all: readonly VolumeDetails[]): ApiReply {
  const metadata = new Map<string, Set<string>>();
  for (const { row } of all) {
    for (const [key, value] of Object.entries(fields.parseMap(row.metadata_json)))
      metadata.set(key, (metadata.get(key) ?? new Set()).add(value));
  }
  const distinct = Object.fromEntries([...metadata].map(([key, values]) => [key, [...values]]));
  return {
    body: {
      'volume-summary': {
        total_count: all.length,
        total_size: all.reduce((sum, { row }) => sum + row.size_gib, 0),
        ...(request.version.minor >= 36 ? { metadata: distinct } : {}),
      },
    },
  };
}
