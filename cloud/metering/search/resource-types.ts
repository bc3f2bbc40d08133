/** Attributes of resource types: their validation, stored form and API form. */

import { findRow } from '#core/state';
import { uuidOf } from '../caller.ts';
import type { Db, Tx } from '../database.ts';
import { invalidInput, missing } from '../failures.ts';
import { resourceTime, timeOf } from '../series/times.ts';

export interface Attribute {
  readonly type: 'string' | 'uuid' | 'number' | 'bool' | 'datetime';
  readonly required: boolean;
  readonly min_length?: number;
  readonly max_length?: number;
  readonly min?: number | null;
  readonly max?: number | null;
}

export interface ResourceType {
  readonly name: string;
  readonly attributes: Readonly<Record<string, Attribute>>;
}

/** The stored form: flags are 0 and 1, times microseconds. */
export type StoredAttribute = string | number | null;

export async function resourceTypeOf(db: Db | Tx, name: string): Promise<ResourceType> {
  const row = await findRow(db, 'metering_resource_type', { name });
  if (row === undefined) throw missing(`Resource type ${name} does not exist`);
  return { name, attributes: JSON.parse(row.attributes) as ResourceType['attributes'] };
}

export function toStoredAttribute(
  name: string,
  attribute: Attribute,
  value: unknown,
  nowUs: number,
): StoredAttribute {
  const refuse = (why: string) => invalidInput(why, name);
  if (value === null && !attribute.required) return null;
  if (attribute.type === 'string') {
    const { min_length: least = 0, max_length: most = 255 } = attribute;
    if (typeof value !== 'string') throw refuse('expected str');
    if (value.length < least) throw refuse(`length of value must be at least ${least}`);
    if (value.length > most) throw refuse(`length of value must be at most ${most}`);
    return value;
  }
  if (attribute.type === 'number') {
    if (typeof value !== 'number') throw refuse('expected Real');
    if (value < (attribute.min ?? Number.NEGATIVE_INFINITY))
      throw refuse(`value must be at least ${attribute.min}`);
    if (value > (attribute.max ?? Number.POSITIVE_INFINITY))
      throw refuse(`value must be at most ${attribute.max}`);
    return value;
  }
  if (attribute.type === 'bool') {
    if (typeof value !== 'boolean') throw refuse('expected bool');
    return value ? 1 : 0;
  }
  const stored = attribute.type === 'uuid' ? uuidOf(String(value)) : timeOf(value, nowUs);
  if (stored === undefined)
    throw refuse(
      attribute.type === 'uuid' ? 'badly formed hexadecimal UUID string' : 'expected a timestamp',
    );
  return stored;
}

export function fromStoredAttribute(
  { type }: Attribute,
  stored: StoredAttribute | undefined,
): unknown {
  if (stored === undefined || stored === null) return null;
  if (type === 'bool') return stored === 1;
  return type === 'datetime' ? resourceTime(Number(stored)) : stored;
}
