/** Schemas that request bodies of several services share, and JSON columns read back. */
import Type from 'typebox';
import { isoMicros } from '#common';

export const nullable = <T extends Type.TSchema>(schema: T) => Type.Union([schema, Type.Null()]);
export const optional = <T extends Type.TSchema>(schema: T) => Type.Optional(nullable(schema));
/** An object that refuses unknown properties. */
export const closedObject = <P extends Type.TProperties>(properties: P) =>
  Type.Object(properties, { additionalProperties: false });

export const uuidPattern = '^[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}$';
export const uuid = Type.String({ pattern: uuidPattern });
/** What clients send as a flag: a boolean or one of its words. */
export const flag = Type.Union([Type.Boolean(), Type.String({ maxLength: 16 })]);

/** A stored JSON object whose values are texts. */
export function parseMap(stored: string): Record<string, string> {
  const value: unknown = JSON.parse(stored);
  if (typeof value !== 'object' || value === null) return {};
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, String(each)]));
}

/** A stored JSON array of texts. */
export function parseList(stored: string): string[] {
  const value: unknown = JSON.parse(stored);
  return Array.isArray(value) ? value.map(String) : [];
}

/** `2026-11-27T21:00:00.000000`: a time in UTC to the microsecond, without a zone. */
export const stampOf = (us: number | null) => (us === null ? null : isoMicros(us, ''));
