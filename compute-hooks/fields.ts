/** Schemas for common request fields, with Nova's limits. */
import { isIP } from 'node:net';
import Type from 'typebox';
import { closedObject, uuidPattern } from '#core/api';
import { refused } from './failures.ts';

export {
  flag,
  microsTimestamp,
  nullable,
  optional,
  parseList,
  parseMap,
  uuid,
} from '#core/api';

export const text = Type.String({ maxLength: 255 });
export const name = Type.String({ minLength: 1, maxLength: 255, pattern: '\\S' });
export const count = (minimum: number, maximum = 2_147_483_647) =>
  Type.Union([
    Type.Integer({ minimum, maximum }),
    Type.String({ pattern: '^[0-9]{1,10}$', maxLength: 10 }),
  ]);
export const metadata = Type.Record(
  Type.String({ pattern: '^[a-zA-Z0-9-_:. ]{1,255}$' }),
  Type.String({ maxLength: 255 }),
  { additionalProperties: false },
);
export const object = <T extends Type.TProperties>(properties: T) => closedObject(properties);

/** Normalizes an access IP for display: empty for none, and IPv6 in its shortest form. */
export function address(text: string, version: 4 | 6): string {
  if (text === '') return '';
  if (isIP(text) !== version) throw refused(`'${text.slice(0, 64)}' is not an 'ipv${version}'`);
  return version === 4 ? text : new URL(`http://[${text}]`).hostname.slice(1, -1);
}

export const isUuid = (text: string): boolean => new RegExp(uuidPattern).test(text);
