/** Users choose names, and operators read them: text must not move the cursor, change the terminal or begin a line of its own. */

/** Control characters, line separators, and what overrides the direction of text. */
const controls = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** As JSON writes it, so that JSON stays the same value. */
const escaped = (character: string): string =>
  character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

export const printableLine = (text: string): string => text.replace(controls, escaped);

/** For text that has been laid out already: line breaks and tabs stay. */
export const printableText = (text: string): string =>
  text.replace(controls, (one) => (one === '\n' || one === '\t' ? one : escaped(one)));

/** JSON data in which every string is one printable line, for a renderer that fills them into its own lines. */
export const printable = <T>(data: T): T =>
  JSON.parse(JSON.stringify(data), (_, one) =>
    typeof one === 'string' ? printableLine(one) : one,
  );
