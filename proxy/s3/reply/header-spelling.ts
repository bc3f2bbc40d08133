/** Some clients compare header names by case, so they are sent as Amazon spells them. */

const spellings = new Map(
  [
    ...['Accept-Ranges', 'Allow', 'Cache-Control', 'ETag', 'Expires', 'Last-Modified', 'Location'],
    ...['Retry-After', 'Vary'],
    ...['Disposition', 'Encoding', 'Language', 'Length', 'Range', 'Type'].map(
      (n) => `Content-${n}`,
    ),
    ...[
      'Allow-Credentials',
      'Allow-Headers',
      'Allow-Methods',
      'Allow-Origin',
      'Expose-Headers',
      'Max-Age',
    ].map((name) => `Access-Control-${name}`),
  ].map((name) => [name.toLowerCase(), name]),
);

/** `headers` have names in lower case, which `x-amz-*` keep. */
export function addSpelt(
  to: Record<string, string | number>,
  headers: Readonly<Record<string, string | number>> | undefined,
): void {
  for (const name in headers) to[spellings.get(name) ?? name] = headers[name] ?? '';
}
