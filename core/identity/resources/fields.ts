/** Shared schemas of request bodies, with Keystone's limits. */
import Type from 'typebox';
import { type Clock, parseIsoTime } from '#common';
import { closedObject, nullable } from '#core/api';
import { badRequest } from '../failures.ts';

export { nullable } from '#core/api';

export const name = Type.String({ minLength: 1, maxLength: 255, pattern: '\\S' });
export const projectName = Type.String({ minLength: 1, maxLength: 64, pattern: '\\S' });
export const id = Type.String({ minLength: 1, maxLength: 64, pattern: '^[a-zA-Z0-9-]+$' });
export const text = Type.String({ maxLength: 65_535 });
export const flag = Type.Boolean();
export const tag = Type.String({ minLength: 1, maxLength: 255, pattern: '^[^,/]+$' });
export const tags = Type.Array(tag, { maxItems: 80, uniqueItems: true });
export const url = Type.String({ minLength: 1, maxLength: 2048, pattern: '^[a-zA-Z0-9+.-]+:.+' });

/** The only option of projects, domains and roles; it blocks updates and deletion. */
export const options = closedObject({ immutable: Type.Optional(nullable(Type.Boolean())) });
export type Options = Type.Static<typeof options>;

/** An update must have at least one field. */
export const updateSchema = <P extends Type.TProperties>(properties: P) =>
  Type.Object(properties, { minProperties: 1 });

export const updatedValue = <T>(input: T | undefined, before: T): T =>
  input === undefined ? before : input;
export const updatedFlag = (input: boolean | undefined, before: number): number =>
  input === undefined ? before : Number(input);

export function extraOf(body: object, known: readonly string[]): Record<string, unknown> {
  const reserved = new Set([...known, 'id', 'links']);
  return Object.fromEntries(Object.entries(body).filter(([field]) => !reserved.has(field)));
}

/** A null value removes a field. */
export function mergeExtra(stored: string, changes: Record<string, unknown>): string {
  const merged = { ...parseExtra(stored), ...changes };
  return JSON.stringify(
    Object.fromEntries(Object.entries(merged).filter(([, value]) => value !== null)),
  );
}

export function parseExtra(stored: string): Record<string, unknown> {
  const value: unknown = JSON.parse(stored);
  return typeof value === 'object' && value !== null ? { ...value } : {};
}

export function refuseOtherDomain(before: string, input: string | null | undefined): void {
  if (input !== undefined && (input ?? '') !== before) throw badRequest('Cannot change Domain ID');
}

/** Filters a view, for computed listings that do not come from one table. */
export function matchesQuery(
  view: Readonly<Record<string, unknown>>,
  query: URLSearchParams,
  name: string,
): boolean {
  const filter = query.get(name);
  if (filter === null) return true;
  const held = view[name];
  if (typeof held === 'boolean') return held === !/^(0|false|no|off)$/i.test(filter);
  return filter === '' ? held === null : held === filter;
}

/** Parses `expires_at`, which must be in the future; null if it is absent. */
export function expiryIn(text: string | null | undefined, clock: Clock, malformed: string) {
  if (text === undefined || text === null) return null;
  const us = parseIsoTime(text);
  if (us === undefined) throw badRequest(malformed);
  if (us <= clock.nowUs()) throw badRequest("'expires_at' must not be before now.");
  return us;
}
