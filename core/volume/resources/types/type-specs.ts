/** Extra specs of volume types. */

import { propertyRoutes, type Route } from '#core/api';
import { findRow } from '#core/state';
import { parameter, type Request, scoped, type VolumeCaller } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { type Reader, touchRow } from '../../rows.ts';
import { isTrue, refuseBadSpecs, visibleSpecs } from '../../specs.ts';
import type { TypeRow } from '../../tables.ts';
import { visibleType } from './types.ts';

export function typeSpecRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const theType = (request: Request, db: Reader = core.db) =>
    visibleType(db, request, parameter(request, 'type_id'));
  const policy = (verb: string) => `volume_extension:types_extra_specs:${verb}`;
  return propertyRoutes<Request, Route<VolumeCaller>[]>({
    route: (declaration) => scoped(declaration),
    path: '/types/:type_id/extra_specs',
    member: 'extra_specs',
    pairs: fields.specs,
    policies: {
      list: policy('index'),
      merge: policy('create'),
      show: policy('show'),
      set: policy('update'),
      delete: policy('delete'),
    },
    statuses: { delete: 202 },
    echoes: true,
    read: async (request) => {
      const specs = Object.entries(fields.parseMap((await theType(request)).specs_json));
      const all = request.may('volume_extension:types_extra_specs:read_sensitive');
      return Object.fromEntries(specs.filter(([name]) => all || visibleSpecs.includes(name)));
    },
    change: (request, after, input) =>
      core.change(async (transaction) => {
        const row = await theType(request, transaction);
        const specs = after(fields.parseMap(row.specs_json));
        await refuseInUse(transaction, row);
        refuseBadSpecs(input);
        if (isTrue(specs.multiattach ?? undefined) && isTrue(specs.cacheable ?? undefined))
          throw volumeFailure('refused', { why: 'cacheable cannot be set with multiattach.' });
        await touchRow(core, transaction, 'volume_type', row.id, {
          specs_json: JSON.stringify(specs),
        });
        return specs;
      }),
    missing: (request, key) =>
      volumeFailure('no-such-key', {
        what: `Volume Type ${parameter(request, 'type_id')}`,
        items: 'extra specs',
        key,
      }),
    mismatched: (count) =>
      volumeFailure('refused', {
        why: count === 1 ? 'Request body and URI mismatch' : 'Request body contains too many items',
      }),
  }).flat();
}

/** The specs of existing volumes must not change. */
async function refuseInUse(transaction: Tx, row: TypeRow): Promise<void> {
  const used = await findRow(transaction, 'volume', { type_id: row.id }, ['id']);
  if (used !== undefined)
    throw volumeFailure('refused', { why: 'Volume Type is currently in use.' });
}
