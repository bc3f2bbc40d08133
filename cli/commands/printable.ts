/** Escapes control characters, so that names chosen by users cannot affect a terminal. */

/** Control characters, line separators and bidirectional overrides. */
const controls = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** A JSON escape, so that escaped JSON keeps its value. */
const escaped = (character: string): string =>
  character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

export const printableLine = (text: string): string => text.replace(controls, escaped);

/** For text that has been laid out already: line breaks and tabs stay. */
export const printableText = (text: string): string =>
  text.replace(controls, (one) => (one === '\n' || one === '\t' ? one : escaped(one)));

/** Makes every string in JSON data one printable line, before it is rendered. */
export const printable = <T>(data: T): T =>
  JSON.parse(JSON.stringify(data), (_, one) =>
    typeof one === 'string' ? printableLine(one) : one,
  );
