/** Shared schemas of request bodies, and parsers of JSON columns. */
import Type from 'typebox';
import { isoMicros } from '#common';

export const nullable = <T extends Type.TSchema>(schema: T) => Type.Union([schema, Type.Null()]);
export const optional = <T extends Type.TSchema>(schema: T) => Type.Optional(nullable(schema));
export const closedObject = <P extends Type.TProperties>(properties: P) =>
  Type.Object(properties, { additionalProperties: false });

export const uuidPattern = '^[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}$';
export const uuid = Type.String({ pattern: uuidPattern });
export const flag = Type.Union([Type.Boolean(), Type.String({ maxLength: 16 })]);

export function parseMap(stored: string): Record<string, string> {
  const value: unknown = JSON.parse(stored);
  if (typeof value !== 'object' || value === null) return {};
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, String(each)]));
}

export function parseList(stored: string): string[] {
  const value: unknown = JSON.parse(stored);
  return Array.isArray(value) ? value.map(String) : [];
}

/** UTC with microseconds and no zone: `2026-11-27T21:00:00.000000`. */
export const microsTimestamp = (us: number | null) => (us === null ? null : isoMicros(us, ''));
