/** The fields that request bodies share, as schemas. Limits are Cinder's. */
import Type from 'typebox';
import { flag, nullable, optional, uuidPattern } from '#core/api';
import { volumeFailure } from './failures.ts';

export {
  flag,
  microsTimestamp as timeOf,
  nullable,
  optional,
  parseList,
  parseMap,
  uuid,
} from '#core/api';

export const text = Type.String({ maxLength: 255 });
export const requiredName = Type.String({ minLength: 1, maxLength: 255, pattern: '\\S' });
export const flagOrNull = nullable(flag);
export const sizeGib = Type.Union([
  Type.Integer({ minimum: 1, maximum: 2_147_483_647 }),
  Type.String({ pattern: '^0{0,9}[1-9][0-9]{0,9}$' }),
]);
const metadataKey = '^[a-zA-Z0-9-_:. /]{1,255}$';
export const metadata = Type.Record(Type.String({ pattern: metadataKey }), text, {
  additionalProperties: false,
});
export const imageMetadata = Type.Record(
  Type.String({ pattern: metadataKey }),
  Type.String({ maxLength: 65_535 }),
  { additionalProperties: false },
);
export const specs = Type.Record(
  Type.String({ pattern: metadataKey }),
  nullable(Type.String({ maxLength: 255 })),
  { additionalProperties: false },
);

const uuidExpression = new RegExp(uuidPattern);

export const isUuid = (id: string): boolean => uuidExpression.test(id);

/** Trims a name for storage. A missing name becomes null. */
export function trimmed(value: string | null | undefined): string | null {
  return value === undefined || value === null ? null : value.trim();
}

export function gibOf(value: number | string): number {
  const gib = Number(value);
  if (!Number.isSafeInteger(gib) || gib <= 0)
    throw volumeFailure('invalid-input', {
      why: `Volume size '${gib}' must be an integer and greater than 0`,
    });
  return gib;
}

/** A dictionary in a query, as Python prints it (`{'key': 'value'}`) or as JSON. */
export function parseDictionary(text: string): Record<string, string> {
  if (text.length > 4096)
    throw volumeFailure('invalid-input', {
      why: 'the metadata filter is too long. Use at most 4096 characters',
    });
  const asJson = text.replaceAll(/u?'((?:[^'\\]|\\.)*)'/g, (_whole, inner: string) =>
    JSON.stringify(inner),
  );
  for (const candidate of [text, asJson]) {
    try {
      const value: unknown = JSON.parse(candidate);
      if (typeof value !== 'object' || value === null || Array.isArray(value)) continue;
      return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, String(each)]));
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      // Try the next notation. It is an error only if none matches.
    }
  }
  throw volumeFailure('invalid-input', {
    why: `the filter ${text.slice(0, 64)} is not a dictionary. Use the form {"key": "value"}`,
  });
}

export const described = { name: optional(text), description: optional(text) };
export type Described = Readonly<Partial<Record<keyof typeof described, string | null>>>;
