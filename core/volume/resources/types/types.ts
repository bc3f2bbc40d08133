/** The routes of volume types, and their visibility. */
import { sql } from 'kysely';
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { deleteRows, findRow } from '#core/state';
import {
  callerOf,
  collection,
  flagOf,
  projectOf,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Db } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows } from '../../listing.ts';
import { refuseBadSpecs, visibleSpecs } from '../../specs.ts';
import type { TypeRow } from '../../tables.ts';
import { pageLinks, type View } from '../../views.ts';
import { onDuplicate } from '../constraint-errors.ts';

const accessKey = 'os-volume-type-access:is_public';

export async function findType(db: Db, idOrName: string): Promise<TypeRow | undefined> {
  const rows = await db
    .selectFrom('volume_type')
    .selectAll()
    .where((where) => where.or([where('id', '=', idOrName), where('name', '=', idOrName)]))
    .execute();
  return rows.find((row) => row.id === idOrName) ?? rows[0];
}

/** A type is visible if it is public or granted to the project, and always to administrators. */
export async function visibleType(db: Db, request: Request, idOrName: string): Promise<TypeRow> {
  const row = await findType(db, idOrName);
  if (row === undefined || !(await mayUse(db, request, row)))
    throw notFound('Volume type', idOrName);
  return row;
}

async function mayUse(db: Db, request: Request, type: TypeRow): Promise<boolean> {
  const caller = callerOf(request);
  if (type.is_public === 1 || caller.isAdmin) return true;
  const access = await findRow(
    db,
    'volume_type_access',
    { type_id: type.id, project_id: caller.projectId ?? '' },
    ['type_id'],
  );
  return access !== undefined;
}

/** The project's default type, or else the cloud's. */
export async function defaultType(core: VolumeCore, projectId: string): Promise<TypeRow> {
  const row = await core.db
    .selectFrom('volume_type')
    .innerJoin('volume_default_type', 'volume_default_type.type_id', 'volume_type.id')
    .selectAll('volume_type')
    .where('volume_default_type.project_id', '=', projectId)
    .executeTakeFirst();
  const type = row ?? (await findType(core.db, core.settings.defaultType));
  if (type === undefined) throw notFound('Default volume type', core.settings.defaultType);
  return type;
}

export function typeView(request: Request, row: TypeRow): View {
  const specs = fields.parseMap(row.specs_json);
  const sensitive = request.may('volume_extension:types_extra_specs:read_sensitive');
  const seen = Object.entries(specs).filter(([name]) => sensitive || visibleSpecs.includes(name));
  return {
    id: row.id,
    name: row.name,
    is_public: row.is_public === 1,
    [accessKey]: row.is_public === 1,
    description: row.description,
    extra_specs: Object.fromEntries(
      request.may('volume_extension:access_types_extra_specs') ? seen : [],
    ),
    ...(request.may('volume_extension:access_types_qos_specs_id')
      ? { qos_specs_id: row.qos_id }
      : {}),
  };
}

const typeBody = closedObject({
  volume_type: closedObject({
    name: fields.requiredName,
    description: fields.optional(fields.text),
    extra_specs: fields.optional(fields.specs),
    [accessKey]: Type.Optional(fields.flag),
  }),
});

export function typeRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const unique = async (row: TypeRow, write: { execute(): Promise<unknown> }) => {
    const why = `Volume Type ${row.name} already exists.`;
    await onDuplicate(
      () => volumeFailure('refused-conflict', { why }),
      () => write.execute(),
    );
    return row;
  };
  return collection({
    route: ({ policy, ...rest }) => scoped({ ...rest, policy: `volume_extension:type_${policy}` }),
    path: '/types',
    id: 'type_id',
    names: ['volume_type', 'volume_types'],
    policies: {
      list: 'get_all',
      create: 'create',
      show: 'get',
      update: 'update',
      delete: 'delete',
    },
    find: (request, id) =>
      id === 'default' && ['GET', 'HEAD'].includes(request.method)
        ? defaultType(core, projectOf(request))
        : visibleType(db, request, id),
    views: (request, rows, verb) =>
      rows.map((row) => ({
        ...typeView(request, row),
        ...((verb === 'create' || verb === 'update') && { qos_specs_id: undefined }),
        ...(verb === 'update' && { [accessKey]: undefined }),
      })),
    list: async (request) => {
      const page = await listRows(core, request, 'volume_type', {
        sortKeys: ['name'],
        global: true,
        where: [visibility(request)],
        keep: (batch) => batch.filter(hasSpecs(request)),
      });
      return { rows: page.rows, links: pageLinks(request, 'volume_types', page) };
    },
    create: {
      body: typeBody,
      status: 200,
      run: (request) => {
        const spec = request.body.volume_type;
        refuseBadSpecs(spec.extra_specs ?? {});
        const now = core.clock.nowUs();
        const row: TypeRow = {
          id: core.newId(),
          name: spec.name.trim(),
          description: spec.description ?? null,
          is_public: flagOf(spec[accessKey], accessKey, true) ? 1 : 0,
          specs_json: JSON.stringify(spec.extra_specs ?? {}),
          qos_id: null,
          encryption_json: null,
          created_at_us: now,
          updated_at_us: now,
        };
        return unique(row, db.insertInto('volume_type').values(row));
      },
    },
    update: {
      body: closedObject({
        volume_type: closedObject({
          ...fields.described,
          is_public: Type.Optional(fields.flagOrNull),
        }),
      }),
      run: (request, { id }) => {
        const spec = request.body.volume_type;
        if (spec.name !== undefined && spec.name !== null && spec.name.trim() === '')
          throw volumeFailure('refused', { why: 'Volume type name can not be empty.' });
        if ((spec.name ?? spec.description ?? spec.is_public ?? null) === null)
          throw volumeFailure('refused', {
            why: 'Specify volume type name, description, is_public or a combination thereof.',
          });
        return core.change(async (transaction) => {
          const before = await visibleType(transaction, request, id);
          const after: TypeRow = {
            ...before,
            name: spec.name?.trim() ?? before.name,
            description: spec.description ?? before.description,
            is_public: flagOf(spec.is_public, 'is_public', before.is_public === 1) ? 1 : 0,
            updated_at_us: core.clock.nowUs(),
          };
          const update = transaction.updateTable('volume_type').set(after).where('id', '=', id);
          return await unique(after, update);
        });
      },
    },
    delete: {
      status: 202,
      run: (_request, row) =>
        core.change(async (transaction) => {
          if (row.name === core.settings.defaultType)
            throw volumeFailure('refused', {
              why: `Default volume type ${row.id} cannot be deleted.`,
            });
          const inUse = await findRow(transaction, 'volume', { type_id: row.id }, ['id']);
          const isDefault = await findRow(transaction, 'volume_default_type', { type_id: row.id }, [
            'type_id',
          ]);
          if (inUse !== undefined || isDefault !== undefined)
            throw volumeFailure('refused', {
              why: 'Target volume type is still in use.',
            });
          await deleteRows(transaction, 'volume_type', { id: row.id });
        }),
    },
  }).flat();
}

/** Administrators list public types by default. Other users list public and granted types. */
function visibility(request: Request) {
  const caller = callerOf(request);
  const requested = request.query.get('is_public');
  if (caller.isAdmin) {
    if (requested !== null && /^none$/i.test(requested)) return sql<boolean>`1 = 1`;
    return sql<boolean>`is_public = ${flagOf(requested, 'is_public', true) ? 1 : 0}`;
  }
  return sql<boolean>`(is_public = 1 or id in (select type_id from volume_type_access where project_id = ${caller.projectId ?? ''}))`;
}

/** The filter `extra_specs={'multiattach': '<is> True'}`, since 3.52. */
function hasSpecs(request: Request): (row: TypeRow) => boolean {
  const requested = request.query.get('extra_specs');
  if (requested === null) return () => true;
  const pairs = fields.parseDictionary(requested);
  const sensitive = request.may('volume_extension:types_extra_specs:read_sensitive');
  return (row) => {
    const specs = fields.parseMap(row.specs_json);
    return Object.entries(pairs).every(
      ([name, value]) => (sensitive || visibleSpecs.includes(name)) && specs[name] === value,
    );
  };
}
