/** What the pattern of a schema demands, in words. */

const known: Readonly<Record<string, string>> = {
  '\\S': 'must not be blank',
  '^[A-Z]{3}$': 'must be three capital letters',
  '^\\d{4}-\\d{2}-\\d{2}$': 'must be a date such as 2026-01-31',
};

const ranges: readonly (readonly [range: RegExp, words: string])[] = [
  [/a-zA-Z|A-Za-z/, 'letters'],
  [/a-z/, 'lower-case letters'],
  [/A-Z/, 'capital letters'],
  [/a-fA-F|a-f/, 'the letters a to f'],
  [/0-9|\\d/, 'digits'],
  [/ /, 'spaces'],
  [/\\x00/, 'NUL'],
];

/** One class of characters, repeated. */
const simple = /^\^\[(\^?)([^\]]+)\](?:[*+]|\{(\d+)(?:,(\d+))?\})\$$/;

export function patternInWords(pattern: string): string {
  const [, not, characters, min, max] = simple.exec(pattern) ?? [];
  if (characters === undefined || /\\[^dx]/.test(characters))
    return known[pattern] ?? 'is not in the format of this field';
  let rest = characters;
  const parts = ranges.flatMap(([range, words]) => {
    const isThere = range.test(rest);
    rest = rest.replace(range, '');
    return isThere ? words : [];
  });
  const list = [...parts, ...[...rest].map((one) => `"${one}"`)].join(', ');
  const count = min === undefined ? '' : ` ${max === undefined ? min : `${min} to ${max}`}`;
  const length = count || (pattern.endsWith('+$') ? ' one or more' : '');
  return (
    known[pattern] ?? `must consist of${length} characters ${not ? 'other than' : 'among'} ${list}`
  );
}
