import { type ApiReply, closedObject, type Route, requestedSoftDeleteMs } from '#core/api';
import { updateRows } from '#core/state';
import {
  flagOf,
  listingRoutes,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../caller.ts';
import { requestDelete } from '../changes/delete.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { withConnections } from '../status/connected.ts';
import { relabel } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import { pageReply } from '../views.ts';
import { type VolumeDetails, volumeDetailsOf } from '../volume-details.ts';
import { findKeptUntilUs } from './discarded.ts';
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
    body: {
      volume: {
        ...volumeDetail(core, request, await shown(row)),
        ...(await deadlineOf(core, row)),
      },
    },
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
        const how = { cascade, force, isRestorable: requested, retiredMs };
        await requestDelete(core, request, (from) => theVolume(request, from), how);
        return { status: 202 };
      },
    }),
  ];
}

async function deadlineOf(core: VolumeCore, row: VolumeRow) {
  const untilUs = await findKeptUntilUs(core, row);
  return untilUs === undefined ? {} : { 'pileus:restorable_until': fields.timeOf(untilUs) };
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
