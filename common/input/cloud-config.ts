/**
 * Finds what would make cloud-init ignore user data, which it reports only inside the guest. Data
 * for other readers is not judged.
 */
import { gunzipSync } from 'node:zlib';
import {
  CST,
  type Document,
  isCollection,
  isMap,
  isNode,
  isScalar,
  Lexer,
  type Node,
  parseDocument,
  visit,
} from 'yaml';
import { typingHint } from '../documents/typing-hints.ts';
import { messageOf } from '../failure.ts';

/** Larger data is not checked, because its parser would hold up other requests. */
const unpackedBytesMax = 64 * 1024;

/** What cloud-init runs. It ignores text that starts otherwise, even with a byte order mark. */
export const cloudInitStart =
  /^(#!|#cloud-(config|boothook)|#include|#part-handler|## *template:|content-type:|mime-version:)/i;

export const isGzip = (bytes: Buffer): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b;

/** The cause and the remedy. The texts quote no content, which may be secret. */
export function findUserDataProblem(data: Buffer): string | undefined {
  let bytes = data;
  try {
    if (isGzip(data)) bytes = gunzipSync(data, { maxOutputLength: unpackedBytesMax });
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    return `its gzip data is damaged (${messageOf(error)}). Compress it again`;
  }
  const text = bytes.toString(bytes[0] === 0xff ? 'utf16le' : 'utf8');
  if (text.startsWith('\ufeff') && cloudInitStart.test(text.trimStart()))
    return 'it begins with a byte order mark. Save it as UTF-8 without one';
  return /^\s*#cloud-config(?!-)/i.test(text) ? findYamlProblem(text) : undefined;
}

/** A position in the text, and what is wrong there. */
type Fault = readonly [at: number, what: string];

function findYamlProblem(source: string): string | undefined {
  // Only our parser takes the last argument of [tar, -xf, -] for the start of a list.
  const text = source.replace(/\r\n?/g, '\n').replace(/-(?=[,\]}])/g, '_');
  const options = { version: '1.1', uniqueKeys: false, prettyErrors: false } as const;
  const document = parseDocument(text, options);
  if (continuesOutdented(document, text)) return undefined;
  const fault = findTab(text) ?? findSyntaxFault(document, text) ?? findKeyFault(document, text);
  if (fault === undefined) return undefined;
  const [at, what] = fault;
  return `line ${text.slice(0, at).split('\n').length} ${what}`;
}

/** cloud-init's parser lets quotes and brackets continue at any indentation, and ours gives up. */
function continuesOutdented(document: Document, text: string): boolean {
  let found = false;
  const check = ([start = 0, end = 0]: readonly number[]) => {
    const closer = { '"': '"', "'": "'", '[': ']', '{': '}' }[text.charAt(start)];
    if (closer === undefined || text.slice(start + 1, end).endsWith(closer)) return;
    found ||= text.includes(closer, end);
  };
  visit(document, {
    Scalar: (_, { type, range }) => check(type?.startsWith('QUOTE') ? (range ?? []) : [-1]),
    Collection: (_, { flow, range }) => check(flow ? (range ?? []) : [-1]),
  });
  return found && document.errors.length > 0;
}

/** cloud-init's parser takes tabs only in comments, quotes and block scalars. */
function findTab(text: string): Fault | undefined {
  let [at, isBlock, isPlain] = [0, false, false];
  for (const token of new Lexer().lex(text)) {
    const type = isPlain ? 'text' : CST.tokenType(token);
    isPlain = type === 'scalar';
    if (isPlain || type === 'doc-mode' || type === 'flow-error-end') continue;
    if (token.includes('\t') && (type === 'space' || (type === 'text' && !isBlock)))
      return [at + token.indexOf('\t'), 'has a tab, which YAML does not allow there. Use spaces'];
    if (type === 'block-scalar-header' || type === 'text') isBlock = type !== 'text';
    at += token.length;
  }
  return undefined;
}

function findSyntaxFault(document: Document, text: string): Fault | undefined {
  const control = text.search(/(?![\t\n\x85])\p{Cc}/u);
  if (control >= 0) return [control, 'has a control character. Retype the line'];
  const tags = document.warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED');
  // Only our parser wants a space before a comment.
  const errors = document.errors.filter(({ pos }) => text[pos[0]] !== '#');
  const [error] = [...errors, ...tags];
  let at = error?.pos[0];
  // `Alias.resolve` would search the whole document for each alias.
  const anchors = new Set<string | undefined>();
  visit(document, {
    Value: (key, node, path) => {
      anchors.add(node.anchor);
      if (needsQuotes(node, key === 'key', path)) at ??= node.range?.[0];
    },
    Alias: (_, { source, range }) => {
      if (!anchors.has(source)) at ??= range?.[0];
    },
  });
  if (at === undefined) return undefined;
  const hint = typingHint(text);
  return [
    at,
    `is not valid YAML${hint || '. Check its indentation, and quote special characters'}`,
  ];
}

/** cloud-init fails at `[curl, URL?QUERY]`, and at `{{ NAME }}`, whose key is a mapping. */
function needsQuotes(node: Node, isKey: boolean, path: readonly unknown[]): boolean {
  if (!isScalar(node)) return isKey;
  const hasMark = node.type === 'PLAIN' && node.source?.includes('?', 1) === true;
  return hasMark && path.findLast(isCollection)?.flow === true;
}

function findKeyFault(document: Document, text: string): Fault | undefined {
  const { contents } = document;
  if (contents === null || (isScalar(contents) && contents.value === null)) return undefined;
  if (!isMap(contents))
    return [
      contents.range?.[0] ?? 0,
      'is not a YAML mapping. Use the form KEY: VALUE, with an ordinary space',
    ];
  const values = new Map<unknown, string>();
  for (const { key, value } of contents.items) {
    if (!isScalar(key) || key.source === '<<') continue;
    const at = key.range?.[0] ?? 0;
    if (/[\u00a0\u2007\u202f\u200b\u2060\ufeff]/.test(String(key.value)))
      return [at, 'has a no-break space or an invisible character. Retype the line'];
    const [start, end] = (isNode(value) && value.range) || [0, 0];
    const written = text.slice(start, end).trim();
    if ((values.get(key.source) ?? written) !== written)
      return [at, 'repeats a key, whose first value would be lost. Merge the two'];
    values.set(key.source, written);
  }
  return undefined;
}
