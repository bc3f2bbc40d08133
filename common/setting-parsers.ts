/** The parts of which a text setting's `parse` is composed. */
import { badInput, isBadInput } from './input/bad-input.ts';
import { parseOrigin, parseUrl } from './input/urls.ts';

/**
 * Refuses a text by throwing `badInput`. For a mistake with which an earlier release started, it
 * calls `doubt` instead: a start then only warns, and `pileus settings set` refuses the value.
 * The result is plain data, because threads and processes get a copy.
 */
export type Parser<T> = (text: string, doubt: (cause: string) => void) => T;

export const matching = (pattern: RegExp, expected: string) => (text: string) => {
  if (pattern.test(text)) return text;
  throw badInput(`expected ${expected}`);
};

export const oneOf =
  <const T extends string>(choices: readonly T[]) =>
  (text: string): T => {
    const choice = choices.find((one) => one.toLowerCase() === text.toLowerCase());
    if (choice === undefined) throw badInput(`expected one of ${choices.join(', ')}`);
    return choice;
  };

/** The groups of `pattern`, of which those that did not take part are empty. */
export function fieldsOf(text: string, pattern: RegExp, expected: string): string[] {
  const [, ...fields] = pattern.exec(matching(pattern, expected)(text)) ?? [];
  return fields.map((field) => field ?? '');
}

export const orEmpty =
  (parse: Parser<string>): Parser<string> =>
  (text, doubt) =>
    text === '' ? '' : parse(text, doubt);

/** Turns a refusal into a doubt. The value is then undefined, and a list leaves the entry out. */
export const lenient =
  <T>(parse: Parser<T>): Parser<T | undefined> =>
  (text, doubt) => {
    try {
      return parse(text, doubt);
    } catch (error) {
      if (!isBadInput(error)) throw error;
      return void doubt(error.message);
    }
  };

/** A cause names the entry by its number, since its text may hold a secret. */
export const listOf =
  <T>(parse: Parser<T | undefined>, separator = /[\s,]/) =>
  (text: string, doubt: (cause: string) => void = refuse): readonly T[] =>
    text
      .split(separator)
      .map((entry) => entry.trim())
      .filter((entry) => entry !== '')
      .map((entry, at) => {
        const ofEntry = (cause: string) => `entry ${at + 1}: ${cause}`;
        try {
          return parse(entry, (cause) => doubt(ofEntry(cause)));
        } catch (error) {
          throw isBadInput(error) ? badInput(ofEntry(error.message)) : error;
        }
      })
      .filter((value) => value !== undefined);

function refuse(cause: string): never {
  throw badInput(cause);
}

export const words = listOf((word) => word);

/** In lower case. The separator takes a leading dot with it. */
export const domains = listOf(
  (text) => matching(/^[\w.-]+$/, 'a domain name')(text).toLowerCase(),
  /(?:^|[\s,])\.*/,
);

const host = matching(
  /^(\*|[\w.-]+|\[?[\da-f]*(:[\da-f.]*){2,7}]?)$/i,
  'a host without a port, or *',
);

export const hosts = listOf(lenient((text) => host(text).toLowerCase()));

/** For a consumer that compares origins whole, or allows all. */
export const exactOrigins = listOf(
  lenient((text) => parseOrigin(matching(/^(\*|[^*]+)$/, 'a whole origin, or * alone')(text))),
);

/** Keeps the text. Earlier releases checked only its scheme. */
export const urlWith = (...schemes: string[]): Parser<string> =>
  orEmpty((text, doubt) => {
    const check = () => parseUrl(text, schemes);
    const hasScheme = schemes.some((scheme) => text.startsWith(`${scheme}://`));
    (hasScheme ? lenient(check) : check)(text, doubt);
    return text;
  });

/** `regExp` is undefined if the text is invalid. The consumer must then refuse what it tests. */
export const regularExpression =
  (compile: (text: string) => RegExp): Parser<{ text: string; regExp: RegExp | undefined }> =>
  (text, doubt) => {
    try {
      return { text, regExp: compile(text) };
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      doubt(error.message);
      return { text, regExp: undefined };
    }
  };
