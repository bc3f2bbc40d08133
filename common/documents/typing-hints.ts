/** Hints for parse errors, about characters that copy and paste leaves in a document. */

const traces: readonly (readonly [pattern: RegExp, hint: string])[] = [
  [/^ {0,3}(?:```|~~~)[\w -]*$/, 'is a Markdown code fence: remove the fences'],
  [
    /^[ \t-]*[\u00a0\u2007\u202f]|^[^#]*?:[ \t]*[\u00a0\u2007\u202f]/,
    'has a no-break space (U+00A0): replace it with an ordinary space',
  ],
  [/^[^#]*?[\u200b\u2060\ufeff]/, 'has an invisible character such as U+200B: retype the line'],
  [/^[ \t-]*[\u2018\u201c]|^[^#]*?[:,[{] *[\u2018\u201c]/, 'has typographic quotes: use " or \''],
  [/^ *\t[ \t]*[^\s#]/, 'is indented with a tab: use spaces'],
];

/** These characters occur near the start of a line. The limit keeps the patterns fast. */
const lineLengthMax = 200;

/** A sentence with a leading space about the first such character, or ''. Quotes no content. */
export function typingHint(text: string): string {
  const lines = text.replace(/^\ufeff/, '').split(/\r\n|[\r\n]/);
  for (const [pattern, hint] of traces) {
    const at = lines.findIndex((line) => pattern.test(line.slice(0, lineLengthMax)));
    if (at >= 0) return ` (line ${at + 1} ${hint})`;
  }
  return '';
}
