/** Metadata of volumes and snapshots, as a whole or by key. */
import { createHash } from 'node:crypto';
import { type Pairs, type Properties, propertyRoutes, type Route } from '#core/api';
import { parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { targetOf, touchRow, visibleRow } from '../rows.ts';
import { relabel } from '../status/usage.ts';
import { volumeDetailsOf } from '../volume-details.ts';

interface Kind {
  readonly table: 'volume' | 'volume_snapshot';
  readonly what: string;
  readonly path: string;
  readonly parameter: string;
  readonly policies: Properties<Request, unknown>['policies'];
}

const kinds: readonly Kind[] = [
  {
    table: 'volume',
    what: 'Volume',
    path: '/volumes/:volume_id/metadata',
    parameter: 'volume_id',
    policies: {
      list: 'volume:get_volume_metadata',
      merge: 'volume:create_volume_metadata',
      replace: 'volume:update_volume_metadata',
      show: 'volume:get_volume_metadata',
      set: 'volume:update_volume_metadata',
      delete: 'volume:delete_volume_metadata',
    },
  },
  {
    table: 'volume_snapshot',
    what: 'Snapshot',
    path: '/snapshots/:snapshot_id/metadata',
    parameter: 'snapshot_id',
    policies: {
      list: 'volume:get_snapshot_metadata',
      merge: 'volume:update_snapshot_metadata',
      replace: 'volume:update_snapshot_metadata',
      show: 'volume:get_snapshot_metadata',
      set: 'volume:update_snapshot_metadata',
      delete: 'volume:delete_snapshot_metadata',
    },
  },
];

export function metadataRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return kinds.flatMap((kind) => routesOf(core, kind));
}

function routesOf(core: VolumeCore, kind: Kind): Route<VolumeCaller>[] {
  const { table, path, policies } = kind;
  const target = targetOf(core.db, table, kind.parameter);
  return propertyRoutes<Request, Route<VolumeCaller>[]>({
    path,
    policies,
    member: 'metadata',
    single: 'meta',
    pairs: fields.metadata,
    route: (declaration) => scoped({ ...declaration, target }),
    read: async (request) => {
      const row = await visibleRow(core.db, request, table, parameter(request, kind.parameter));
      return fields.parseMap(row.metadata_json);
    },
    change: (request, after) => changeMetadata(core, request, kind, after),
    headers: (request, present) => {
      if (request.version.minor < 15) return {};
      return { Etag: createHash('md5').update(JSON.stringify(present)).digest('hex') };
    },
    missing: (request, key) =>
      volumeFailure('no-such-key', {
        what: `${kind.what} ${parameter(request, kind.parameter)}`,
        items: 'metadata',
        key,
      }),
    mismatched: (count) =>
      volumeFailure('refused', {
        why: count > 1 ? 'Request body contains too many items.' : 'Request body and URI mismatch.',
      }),
  }).flat();
}

async function changeMetadata(
  core: VolumeCore,
  request: Request,
  { table, parameter: name }: Kind,
  make: (before: Pairs) => Pairs,
): Promise<Pairs> {
  return await core.change(async (transaction) => {
    const row = await visibleRow(transaction, request, table, parameter(request, name));
    if ('bootable' in row) {
      const { status } = await volumeDetailsOf(transaction, row);
      if (status === 'deleting')
        throw volumeFailure('refused', { why: 'Invalid volume: volume is being deleted.' });
    }
    const after = make(fields.parseMap(row.metadata_json));
    if (Object.keys(after).length > 128)
      throw volumeFailure('refused', { why: 'Maximum number of metadata items exceeds 128' });
    await touchRow(core, transaction, table, row.id, { metadata_json: JSON.stringify(after) });
    await relabel(transaction, table === 'volume' ? 'volume' : 'snapshot', row.id);
    return after;
  });
}
