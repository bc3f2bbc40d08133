/** Parses one YAML document, and stops at its first error or at a limit. */
import { Composer, type CST, type Document, isScalar, Lexer, LineCounter, Parser } from 'yaml';

export class Mistake extends Error {
  readonly line: number;

  constructor(line: number, cause: string) {
    super(cause);
    this.line = line;
  }
}

export const depthMax = 32;
/** The library needs memory for each token, such as a word, a colon or a line end. */
const tokensMax = 1_500_000;
const linesMax = 500_000;
const tooLarge =
  'the file has too many values. Check that it is the right file, or split it by project';

export const tooDeep = (line: number) =>
  new Mistake(line, `this is nested more than ${depthMax} times`);

export function parseYaml(text: string) {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const parser = new Parser((offset) => {
    if (lines.addNewLine(offset) > linesMax) throw new Mistake(linesMax, tooLarge);
  });
  const lineAt = (offset: number) => lines.linePos(offset).line;
  let contents: unknown;
  for (const document of documentsOf(tokensOf(text, parser, lineAt), lineAt)) {
    // Templates leave a `---` before or after the content.
    if (isEmpty(document)) continue;
    if (contents !== undefined)
      throw new Mistake(
        lineAt(document.range[0]),
        'a second document begins. Merge them, without `---`',
      );
    contents = document.contents;
  }
  return { contents, lineAt };
}

type LineAt = (offset: number) => number;

function* tokensOf(text: string, parser: Parser, lineAt: LineAt): Generator<CST.Token> {
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (++count > tokensMax) throw new Mistake(lineAt(parser.offset), tooLarge);
    if (parser.stack.length > 2 * depthMax) throw tooDeep(lineAt(parser.offset));
    yield* parser.next(lexeme);
  }
  yield* parser.end();
}

function* documentsOf(tokens: Iterable<CST.Token>, lineAt: LineAt): Generator<Document.Parsed> {
  // The library's own check for duplicate keys takes quadratic time.
  const composer = new Composer({ schema: 'failsafe', uniqueKeys: false });
  let first: Mistake | undefined;
  const refuse = (offset: number, message: string): never => {
    first ??= new Mistake(lineAt(offset), `this is not YAML: ${causeOf(message)}`);
    throw first;
  };
  // The composer would collect every error and warning, each with a stack trace.
  const onError = (at: Source, _code: string, message: string, isWarning?: boolean) => {
    if (!isWarning) refuse(offsetOf(at), message);
  };
  Reflect.set(composer, 'onError', onError);
  for (const token of tokens) {
    if (token.type === 'error') refuse(token.offset, token.message);
    yield* composer.next(token);
  }
  for (const document of composer.end()) {
    for (const { pos, message } of document.errors) refuse(pos[0], message);
    yield document;
  }
}

type Source = number | readonly [number, ...number[]] | { readonly offset: number };

const offsetOf = (at: Source): number =>
  typeof at === 'number' ? at : 'offset' in at ? at.offset : at[0];

/** The library's messages end with the token that they are about. */
const causeOf = (message: string): string => message.split(/: |"| \\/, 1)[0] ?? '';

const isEmpty = ({ contents }: Document.Parsed): boolean =>
  contents === null || (isScalar(contents) && contents.type === 'PLAIN' && !contents.source);
