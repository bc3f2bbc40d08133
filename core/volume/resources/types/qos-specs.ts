/** QoS specs: the I/O limits of volume types. */

import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { deleteRows, findRow, insertRows, sortedRows, updateRows } from '#core/state';
import { flagOf, parameter, type Request, scoped, type VolumeCaller } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows } from '../../listing.ts';
import type { Reader } from '../../rows.ts';
import type { QosRow } from '../../tables.ts';
import { linksOf, pageReply, type View } from '../../views.ts';
import { onDuplicate } from '../constraint-errors.ts';

const path = '/qos-specs';
const policy = 'volume_extension:qos_specs_manage';
const consumers = ['front-end', 'back-end', 'both'];
const value = Type.Union([
  Type.String({ maxLength: 255 }),
  Type.Number(),
  Type.Boolean(),
  Type.Null(),
]);
const specsOf = Type.Record(Type.String({ pattern: '^[a-zA-Z0-9-_:. /]{1,255}$' }), value, {
  additionalProperties: false,
});

export function qosRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const theSpec = async (request: Request, from: Reader = db): Promise<QosRow> => {
    const id = parameter(request, 'qos_id');
    const row = await findRow(from, 'volume_qos', { id });
    if (row === undefined) throw notFound('No such qos spec', id);
    return row;
  };
  const change = (request: Request, changes: (row: QosRow) => Partial<QosRow>) =>
    core.change(async (transaction) => {
      const row = await theSpec(request, transaction);
      await updateRows(transaction, 'volume_qos', { id: row.id }, changes(row));
    });
  const detail = (request: Request, row: QosRow): ApiReply => ({
    body: { qos_specs: qosView(row), links: linksOf(request, 'qos-specs', row.id) },
  });
  return [
    ...scoped.get(path, {
      policy: `${policy}:get_all`,
      handle: async (request) => {
        const page = await listRows(core, request, 'volume_qos', {
          filters: ['id', 'name', 'consumer'],
          sortKeys: ['name', 'consumer'],
          global: true,
        });
        return pageReply(request, 'qos_specs', page, qosView);
      },
    }),
    ...scoped.post(path, {
      policy: `${policy}:create`,
      body: closedObject({ qos_specs: specsOf }),
      handle: async (request) => {
        const { name, consumer = 'back-end', ...specs } = request.body.qos_specs;
        if (typeof name !== 'string' || name.trim() === '')
          throw volumeFailure('refused', {
            why: "Invalid input for field/attribute name. 'name' is a required property",
          });
        const row: QosRow = {
          id: core.newId(),
          name: name.trim(),
          consumer: consumerOf(consumer),
          specs_json: JSON.stringify(texts(specs)),
          created_at_us: core.clock.nowUs(),
        };
        await onDuplicate(
          () => volumeFailure('refused-conflict', { why: `QoS Specs ${row.name} already exists.` }),
          () => insertRows(db, 'volume_qos', row),
        );
        return detail(request, row);
      },
    }),
    ...scoped.get(`${path}/:qos_id`, {
      policy: `${policy}:get`,
      handle: async (request) => detail(request, await theSpec(request)),
    }),
    ...scoped.put(`${path}/:qos_id`, {
      policy: `${policy}:update`,
      body: closedObject({ qos_specs: specsOf }),
      handle: async (request) => {
        const { consumer, ...specs } = request.body.qos_specs;
        await change(request, (row) => ({
          consumer: consumer === undefined ? row.consumer : consumerOf(consumer),
          specs_json: JSON.stringify({ ...fields.parseMap(row.specs_json), ...texts(specs) }),
        }));
        return { body: request.body };
      },
    }),
    ...scoped.put(`${path}/:qos_id/delete_keys`, {
      policy: `${policy}:delete`,
      body: Type.Object({ keys: Type.Array(fields.text) }),
      handle: async (request) => {
        await change(request, (row) => {
          const specs = fields.parseMap(row.specs_json);
          for (const key of request.body.keys) {
            if (!Object.hasOwn(specs, key))
              throw volumeFailure('no-such-key', {
                what: `QoS spec ${row.id}`,
                items: 'spec',
                key,
              });
            delete specs[key];
          }
          return { specs_json: JSON.stringify(specs) };
        });
        return { status: 202 };
      },
    }),
    ...scoped.delete(`${path}/:qos_id`, {
      policy: `${policy}:delete`,
      handle: async (request) => {
        const row = await theSpec(request);
        const force = flagOf(request.query.get('force'), 'force');
        await core.change(async (transaction) => {
          if (force) await disassociate(transaction, row.id);
          else if ((await typesWith(transaction, row.id)).length > 0)
            throw volumeFailure('refused', { why: 'Qos specs still in use.' });
          await deleteRows(transaction, 'volume_qos', { id: row.id });
        });
        return { status: 202 };
      },
    }),
    ...scoped.get(`${path}/:qos_id/associations`, {
      policy: `${policy}:get_all`,
      handle: async (request) => {
        const row = await theSpec(request);
        const associations = (await typesWith(db, row.id)).map(({ id, name }) => ({
          association_type: 'volume_type',
          name,
          id,
        }));
        return { body: { qos_associations: associations } };
      },
    }),
    ...scoped.get(`${path}/:qos_id/associate`, {
      policy: `${policy}:update`,
      handle: async (request) => {
        const row = await theSpec(request);
        await core.change((transaction) => associate(transaction, row.id, typeIdOf(request)));
        return { status: 202 };
      },
    }),
    ...scoped.get(`${path}/:qos_id/disassociate`, {
      policy: `${policy}:update`,
      handle: async (request) => {
        const row = await theSpec(request);
        const typeId = typeIdOf(request);
        if (!(await typesWith(db, row.id)).some(({ id }) => id === typeId))
          throw notFound('Volume type', typeId);
        await core.change((transaction) => disassociate(transaction, row.id, typeId));
        return { status: 202 };
      },
    }),
    ...scoped.get(`${path}/:qos_id/disassociate_all`, {
      policy: `${policy}:update`,
      handle: async (request) => {
        const row = await theSpec(request);
        await core.change((transaction) => disassociate(transaction, row.id));
        return { status: 202 };
      },
    }),
  ];
}

function qosView(row: QosRow): View {
  return {
    id: row.id,
    name: row.name,
    consumer: row.consumer,
    specs: fields.parseMap(row.specs_json),
  };
}

function consumerOf(consumer: unknown): string {
  if (consumers.includes(String(consumer))) return String(consumer);
  throw volumeFailure('refused', {
    why: `Invalid qos specs: Valid consumer of QoS specs are: ${consumers.join(', ')}`,
  });
}

const texts = (specs: Record<string, unknown>) =>
  Object.fromEntries(Object.entries(specs).map(([name, each]) => [name, String(each ?? '')]));

function typeIdOf(request: Request): string {
  const id = request.query.get('vol_type_id');
  if (id === null || id === '')
    throw volumeFailure('refused', { why: 'Volume Type id must not be None.' });
  return id;
}

const typesWith = (db: Reader, qosId: string) =>
  sortedRows(db, 'volume_type', { qos_id: qosId }, ['name']);

async function associate(transaction: Tx, qosId: string, typeId: string): Promise<void> {
  const type = await findRow(transaction, 'volume_type', { id: typeId }, ['id', 'qos_id']);
  if (type === undefined) throw notFound('Volume type', typeId);
  if (type.qos_id !== null && type.qos_id !== qosId)
    throw volumeFailure('refused', {
      why: `Type ${typeId} is already associated with another qos specs: ${type.qos_id}`,
    });
  await updateRows(transaction, 'volume_type', { id: typeId }, { qos_id: qosId });
}

async function disassociate(transaction: Tx, qosId: string, typeId?: string): Promise<void> {
  const where = typeId === undefined ? { qos_id: qosId } : { qos_id: qosId, id: typeId };
  await updateRows(transaction, 'volume_type', where, { qos_id: null });
}
