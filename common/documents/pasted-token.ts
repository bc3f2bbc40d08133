/** Tokens that an operator carries to another machine: a prefix, and JSON in base64url. */
import { tryParseJson } from '../text.ts';

export const encodeToken = (prefix: string, document: object): string =>
  prefix + Buffer.from(JSON.stringify(document)).toString('base64url');

/** Ignores a byte order mark, quotes and whitespace. Undefined if the text is no such token. */
export function decodeToken(prefix: string, text: string): unknown {
  const token = text.replace(/[^\w.-]/g, '');
  if (!token.startsWith(prefix)) return undefined;
  // The parser's message would quote the secret.
  return tryParseJson(Buffer.from(token.slice(prefix.length), 'base64url').toString());
}
