/** Group types and their specs. */
import Type from 'typebox';
import { closedObject, propertyRoutes, type Route } from '#core/api';
import { updateRows } from '#core/state';
import {
  callerOf,
  collection,
  flagOf,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Db } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows } from '../../listing.ts';
import type { GroupTypeRow } from '../../tables.ts';
import { pageLinks, type View } from '../../views.ts';
import { consistentType } from '../../volume-details.ts';
import { onDuplicate, onForeignKey } from '../constraint-errors.ts';

const versions = { from: '3.11' };
const path = '/group_types';
const typeFields = {
  ...fields.described,
  is_public: Type.Optional(fields.flagOrNull),
  group_specs: fields.optional(fields.specs),
};

export async function findGroupType(db: Db, idOrName: string): Promise<GroupTypeRow | undefined> {
  const rows = await db
    .selectFrom('volume_group_type')
    .selectAll()
    .where((where) => where.or([where('id', '=', idOrName), where('name', '=', idOrName)]))
    .execute();
  return rows.find((row) => row.id === idOrName) ?? rows[0];
}

export async function visibleGroupType(
  db: Db,
  request: Request,
  idOrName: string,
): Promise<GroupTypeRow> {
  const row = await findGroupType(db, idOrName);
  if (row === undefined || (row.is_public === 0 && !callerOf(request).isAdmin))
    throw notFound('Group type', idOrName);
  return row;
}

type ChangeType = (
  request: Request,
  changes: (row: GroupTypeRow) => Partial<GroupTypeRow>,
) => Promise<GroupTypeRow>;

export function groupTypeRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const theType = (request: Request) =>
    visibleGroupType(db, request, parameter(request, 'type_id'));
  const change: ChangeType = (request, changes) =>
    core.change(async (transaction) => {
      const before = await visibleGroupType(transaction, request, parameter(request, 'type_id'));
      const row = { ...before, ...changes(before) };
      await onDuplicate(
        () => volumeFailure('refused-conflict', { why: `Group Type ${row.name} already exists.` }),
        () => updateRows(transaction, 'volume_group_type', { id: row.id }, row),
      );
      return row;
    });
  const body = closedObject({ group_type: closedObject(typeFields) });
  const types = collection({
    route: (one) => scoped({ ...one, versions, policy: `group:group_types:${one.policy}` }),
    path,
    id: 'type_id',
    names: ['group_type', 'group_types'],
    policies: { list: 'get', create: 'create', show: 'get', update: 'update', delete: 'delete' },
    find: theType,
    views: (request, rows) => rows.map((row) => typeView(request, row)),
    list: async (request) => {
      const { isAdmin } = callerOf(request);
      const requested = request.query.get('is_public');
      const every = isAdmin && requested !== null && /^none$/i.test(requested);
      const publicFilter = isAdmin ? flagOf(every ? null : requested, 'is_public', true) : true;
      const page = await listRows(core, request, 'volume_group_type', {
        sortKeys: ['name'],
        undated: true,
        global: true,
        keep: (batch) => batch.filter((row) => every || (row.is_public === 1) === publicFilter),
      });
      return { rows: page.rows, links: pageLinks(request, 'group_types', page) };
    },
    create: {
      body,
      status: 202,
      run: async ({ body: { group_type: spec } }) => {
        const name = fields.trimmed(spec.name) ?? '';
        if (name === '')
          throw volumeFailure('refused', { why: 'Group type name can not be empty.' });
        const row: GroupTypeRow = {
          id: core.newId(),
          name,
          description: spec.description ?? null,
          is_public: flagOf(spec.is_public, 'is_public', true) ? 1 : 0,
          specs_json: JSON.stringify(spec.group_specs ?? {}),
        };
        await onDuplicate(
          () => volumeFailure('refused-conflict', { why: `Group Type ${name} already exists.` }),
          () => db.insertInto('volume_group_type').values(row).execute(),
        );
        return row;
      },
    },
    update: {
      body,
      run: (request) => {
        const spec = request.body.group_type;
        return change(request, (before) => ({
          name: fields.trimmed(spec.name) || before.name,
          description: spec.description ?? before.description,
          is_public: flagOf(spec.is_public, 'is_public', before.is_public === 1) ? 1 : 0,
        }));
      },
    },
    delete: {
      status: 202,
      run: async (_request, { id, name }) => {
        if (name === consistentType)
          throw volumeFailure('refused', {
            why: `Group type ${name} is built in and cannot be deleted.`,
          });
        await onForeignKey(
          () => volumeFailure('refused', { why: 'Target group type is still in use.' }),
          () => db.deleteFrom('volume_group_type').where('id', '=', id).execute(),
        );
      },
    },
  });
  return [...types.flat(), ...specRoutes(theType, change)];
}

function specRoutes(
  theType: (request: Request) => Promise<GroupTypeRow>,
  change: ChangeType,
): Route<VolumeCaller>[] {
  const policy = (verb: string) => `group:group_types_specs:${verb}`;
  return propertyRoutes<Request, Route<VolumeCaller>[]>({
    route: (declaration) => scoped({ ...declaration, versions }),
    path: `${path}/:type_id/group_specs`,
    member: 'group_specs',
    pairs: fields.specs,
    policies: {
      list: policy('get'),
      merge: policy('create'),
      show: policy('get'),
      set: policy('update'),
      delete: policy('delete'),
    },
    statuses: { merge: 202, delete: 202 },
    echoes: true,
    read: async (request) => fields.parseMap((await theType(request)).specs_json),
    change: async (request, after) => {
      const changed = await change(request, (row) => ({
        specs_json: JSON.stringify(after(fields.parseMap(row.specs_json))),
      }));
      return fields.parseMap(changed.specs_json);
    },
    missing: (_request, key) => notFound('Group type spec', key),
    mismatched: () => volumeFailure('refused', { why: 'Request body and URI mismatch' }),
  }).flat();
}

function typeView(request: Request, row: GroupTypeRow): View {
  return {
    id: row.id,
    name: row.name,
    description: row.description,
    is_public: row.is_public === 1,
    ...(request.may('group:access_group_types_specs')
      ? { group_specs: fields.parseMap(row.specs_json) }
      : {}),
  };
}
