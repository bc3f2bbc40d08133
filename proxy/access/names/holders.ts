/**
 * Who had each name of a policy or an ACL when the document was stored
 * (docs/formats/object-row.md). A name grants only to these holders, so a later user, role or
 * project of that name inherits nothing.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Fields } from '#objects';

/** The IDs, by name. A name that an earlier release stored is absent until it is bound. */
export type Holders = ReadonlyMap<string, readonly string[]>;

export const noHolders: Holders = new Map();

const Stored = Type.Record(Type.String(), Type.Array(Type.String()));

/** The system field with the holders of the document in `field`. */
export const holdersField = (field: string): string => `${field}-holders`;

export const parseHolders = (text: string | undefined): Holders =>
  text === undefined ? noHolders : new Map(Object.entries(Value.Parse(Stored, JSON.parse(text))));

export const encodeHolders = (holders: Holders): string | undefined =>
  holders.size === 0 ? undefined : JSON.stringify(Object.fromEntries(holders));

const parsed = new WeakMap<Fields, Map<string, Holders>>();

/** Parsed once for each row. */
export function holdersIn(system: Fields, field: string): Holders {
  const text = system[holdersField(field)];
  if (text === undefined) return noHolders;
  const known = parsed.get(system) ?? new Map<string, Holders>();
  const holders = known.get(field) ?? parseHolders(text);
  parsed.set(system, known.set(field, holders));
  return holders;
}

/** Whether the name grants to the principal with this ID, which has that name now. */
export const isHolder = (holders: Holders | undefined, name: string, id: string | undefined) =>
  holders?.get(name)?.includes(id ?? '') ?? true;

/** For concurrent changes in several regions: the holders on whom all regions agree. */
export function commonHolders(texts: readonly string[]): string | undefined {
  const common = new Map<string, readonly string[]>();
  for (const [name, ids] of texts.flatMap((text) => [...parseHolders(text)]))
    common.set(name, common.get(name)?.filter((id) => ids.includes(id)) ?? ids);
  return encodeHolders(common);
}

/** The holders of the documents that a request stores or removes, by the documents' fields. */
export type Bound = ReadonlyMap<string, string | undefined>;

export function withBound(system: Fields, bound: Bound): Fields {
  const next = { ...system };
  for (const [field, holders] of bound)
    if (holders === undefined) delete next[holdersField(field)];
    else next[holdersField(field)] = holders;
  return next;
}
