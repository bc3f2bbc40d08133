/** The volume attributes that a backup stores, so that a restore keeps names and bootability. */
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { closedObject } from '#core/api';
import * as fields from './fields.ts';
import type { VolumeRow } from './tables.ts';

export const backedUpVolume = closedObject({
  ...fields.described,
  bootable: Type.Optional(Type.Boolean()),
  metadata: Type.Optional(fields.metadata),
  // An image's properties have longer values than a volume's metadata.
  imageMetadata: Type.Optional(
    Type.Record(Type.String({ pattern: '^.{1,255}$' }), Type.String({ maxLength: 65_535 }), {
      additionalProperties: false,
      maxProperties: 512,
    }),
  ),
});
type BackedUp = Static<typeof backedUpVolume>;

export function backupAttributesOf(volume: VolumeRow): string {
  const attributes: BackedUp = {
    name: volume.name,
    description: volume.description,
    bootable: volume.bootable === 1,
    metadata: fields.parseMap(volume.metadata_json),
    imageMetadata: fields.parseMap(volume.image_metadata_json),
  };
  return JSON.stringify(attributes);
}

/** The columns of a restored volume. Empty for a backup that stored no attributes. */
export function restoredColumns(
  stored: string,
): Partial<Pick<VolumeRow, 'bootable' | 'metadata_json' | 'image_metadata_json'>> {
  const { bootable, metadata, imageMetadata } = parse(stored);
  return {
    ...(bootable === undefined ? {} : { bootable: bootable ? 1 : 0 }),
    ...(metadata === undefined ? {} : { metadata_json: JSON.stringify(metadata) }),
    ...(imageMetadata === undefined ? {} : { image_metadata_json: JSON.stringify(imageMetadata) }),
  };
}

/** As in Cinder, a restored volume without a requested name gets the name of the original. */
export function restoredNames(stored: string): Partial<Pick<VolumeRow, 'name' | 'description'>> {
  const { name, description } = parse(stored);
  return name ? { name, description: description ?? null } : {};
}

function parse(stored: string): BackedUp {
  const value: unknown = JSON.parse(stored);
  return Value.Check(backedUpVolume, value) ? value : {};
}
