/** What a directory tells, and how it is asked for a value. */
export interface Entry {
  readonly dn: string;
  readonly [attribute: string]: unknown;
}

export interface DirectoryUser {
  readonly dn: string;
  /** What the directory knows the user by, for good. */
  readonly externalId: string;
  readonly name: string;
  readonly email: string | undefined;
  readonly description: string | undefined;
  readonly enabled: boolean;
}

/** What an entry has of an attribute, whose name may be written in any letters. */
export function valuesOf(entry: Entry, attribute: string): string[] {
  const wanted = attribute.toLowerCase();
  const found = Object.entries(entry).find(([name]) => name.toLowerCase() === wanted)?.[1];
  const all: readonly unknown[] = Array.isArray(found) ? found : [found ?? ''];
  const texts = all.map((one) => (Buffer.isBuffer(one) ? one.toString('utf8') : String(one)));
  return texts.filter((text) => text !== '');
}

/** A value within a filter (RFC 4515 §3): what would mean something there is written as its code. */
export const escaped = (value: string): string =>
  value.replace(
    /[\\*()\0]/g,
    (letter) => `\\${letter.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
