/** Encryption of the volumes of a type. */

import Type, { type Static } from 'typebox';
import { closedObject, type Route } from '#core/api';
import { findRow } from '#core/state';
import { parameter, type Request, scoped, type VolumeCaller } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { touchRow } from '../../rows.ts';
import type { TypeRow } from '../../tables.ts';
import { visibleType } from './types.ts';

const path = '/types/:type_id/encryption';
const keySizes = Type.Union([Type.Integer({ minimum: 0 }), Type.String({ pattern: '^[0-9]+$' })]);
const encryptionFields = {
  // Some clients always send this field, and leave it empty when they have no provider.
  provider: Type.Optional(Type.String({ maxLength: 255 })),
  control_location: Type.Optional(
    Type.Union([Type.Literal('front-end'), Type.Literal('back-end')]),
  ),
  cipher: fields.optional(fields.text),
  key_size: fields.optional(keySizes),
};
const createBody = closedObject({
  encryption: Type.Object({ ...encryptionFields, provider: Type.String({ maxLength: 255 }) }),
});
const updateBody = closedObject({ encryption: Type.Object(encryptionFields) });
type Encryption = Static<typeof updateBody>['encryption'] & { encryption_id?: string };

/**
 * The cipher and key size are only stored. All volumes use AES-XTS with two 256-bit keys, so a
 * larger size is refused.
 */
const keyBitsMax = 512;

export function typeEncryptionRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const theType = (request: Request) => visibleType(db, request, parameter(request, 'type_id'));
  const change = <T extends Encryption | null>(
    request: Request,
    verb: 'create' | 'update' | 'delete',
    after: (present: Encryption | undefined) => T,
  ) =>
    core.change(async (transaction) => {
      const row = await visibleType(transaction, request, parameter(request, 'type_id'));
      const present = encryptionOf(row);
      if (present === undefined && verb !== 'create')
        throw notFound('Volume type encryption for type', row.id);
      await refuseInUse(transaction, row, verb);
      if (present !== undefined && verb === 'create')
        throw volumeFailure('refused', {
          why: `Volume type encryption for type ${row.id} already exists.`,
        });
      const encryption = after(present);
      const encryption_json = encryption === null ? null : JSON.stringify(encryption);
      await touchRow(core, transaction, 'volume_type', row.id, { encryption_json });
      return { typeId: row.id, encryption };
    });
  return [
    ...scoped.get(path, {
      policy: 'volume_extension:volume_type_encryption:get',
      handle: async (request) => ({ body: encryptionView(await theType(request)) }),
    }),
    ...scoped.get(`${path}/:key`, {
      policy: 'volume_extension:volume_type_encryption:get',
      handle: async (request) => {
        const view = encryptionView(await theType(request));
        const key = parameter(request, 'key');
        if (!Object.hasOwn(view, key)) throw notFound('Volume type encryption', key);
        return { body: { [key]: view[key] } };
      },
    }),
    ...scoped.post(path, {
      policy: 'volume_extension:volume_type_encryption:create',
      body: createBody,
      handle: async (request) => {
        const { typeId, encryption } = await change(request, 'create', () => ({
          control_location: 'front-end' as const,
          ...checked(request.body.encryption),
          encryption_id: core.newId(),
        }));
        return { body: { encryption: { ...encryption, volume_type_id: typeId } } };
      },
    }),
    ...scoped.put(`${path}/:key`, {
      policy: 'volume_extension:volume_type_encryption:update',
      body: updateBody,
      handle: async (request) => {
        const spec = checked(request.body.encryption);
        await change(request, 'update', (present) => ({ ...present, ...spec }));
        return { body: { encryption: spec } };
      },
    }),
    ...scoped.delete(`${path}/:key`, {
      policy: 'volume_extension:volume_type_encryption:delete',
      handle: async (request) => {
        await change(request, 'delete', () => null);
        return { status: 202 };
      },
    }),
  ];
}

export function encryptionOf(row: TypeRow): Encryption | undefined {
  return row.encryption_json === null ? undefined : (JSON.parse(row.encryption_json) as Encryption);
}

function encryptionView(row: TypeRow): Record<string, unknown> {
  const encryption = encryptionOf(row);
  if (encryption === undefined) return {};
  return {
    volume_type_id: row.id,
    encryption_id: encryption.encryption_id,
    provider: encryption.provider,
    control_location: encryption.control_location ?? 'front-end',
    cipher: encryption.cipher ?? null,
    key_size: encryption.key_size ?? null,
    deleted: false,
    deleted_at: null,
    created_at: fields.timeOf(row.created_at_us),
    updated_at: fields.timeOf(row.updated_at_us),
  };
}

function checked(encryption: Encryption): Encryption {
  const size =
    encryption.key_size === undefined || encryption.key_size === null
      ? undefined
      : Number(encryption.key_size);
  if (size !== undefined && size > keyBitsMax)
    throw volumeFailure('invalid-input', {
      why: `key_size must be at most ${keyBitsMax}.`,
    });
  // Cinder accepts other fields, and does not store them.
  const known = Object.entries(encryption).filter(([name]) =>
    Object.hasOwn(encryptionFields, name),
  );
  return { ...Object.fromEntries(known), ...(size === undefined ? {} : { key_size: size }) };
}

async function refuseInUse(transaction: Tx, row: TypeRow, what: string): Promise<void> {
  const used = await findRow(transaction, 'volume', { type_id: row.id }, ['id']);
  if (used !== undefined)
    throw volumeFailure('refused', {
      why: `Cannot ${what} encryption specs. Volume type in use.`,
    });
}
