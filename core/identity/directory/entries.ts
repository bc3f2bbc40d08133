/** LDAP entries, their attributes, and escaping for filters. */
export interface Entry {
  readonly dn: string;
  readonly [attribute: string]: unknown;
}

export interface DirectoryUser {
  readonly dn: string;
  /** The user's permanent ID in the directory. */
  readonly externalId: string;
  readonly name: string;
  readonly email: string | undefined;
  readonly description: string | undefined;
  readonly enabled: boolean;
}

/** Attribute names are case-insensitive. */
export function valuesOf(entry: Entry, attribute: string): string[] {
  const lowerCase = attribute.toLowerCase();
  const match = Object.entries(entry).find(([name]) => name.toLowerCase() === lowerCase)?.[1];
  const all: readonly unknown[] = Array.isArray(match) ? match : [match ?? ''];
  const texts = all.map((one) => (Buffer.isBuffer(one) ? one.toString('utf8') : String(one)));
  return texts.filter((text) => text !== '');
}

/** Escapes a filter value (RFC 4515 §3). */
export const escaped = (value: string): string =>
  value.replace(
    /[\\*()\0]/g,
    (letter) => `\\${letter.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
