/** Tokens that an operator carries to another machine: a prefix, and JSON in base64url. */

export const encodeToken = (prefix: string, document: object): string =>
  prefix + Buffer.from(JSON.stringify(document)).toString('base64url');

/**
 * Ignores the byte order mark, quotes, spaces and line breaks that a file or a chat adds. Undefined
 * if the text is not such a token.
 */
export function decodeToken(prefix: string, text: string): unknown {
  const token = text.replace(/[^\w.-]/g, '');
  if (!token.startsWith(prefix)) return undefined;
  try {
    return JSON.parse(Buffer.from(token.slice(prefix.length), 'base64url').toString());
  } catch {
    // The parser's message would quote the secret.
    return undefined;
  }
}
