/**
 * Reads YAML as a tree of texts with their lines. No scalar gets a type from its spelling, so `no`,
 * `010` and `2026-01-01` stay what was typed. Errors quote no content, which could be a secret.
 */
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument } from 'yaml';

export type YamlNode = { readonly line: number; readonly size: number } & (
  | { readonly kind: 'empty' }
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly YamlNode[] }
  | { readonly kind: 'map'; readonly entries: ReadonlyMap<string, YamlEntry> }
);

export interface YamlEntry {
  /** Of the key. */
  readonly line: number;
  readonly value: YamlNode;
}

export class Mistake extends Error {
  readonly line: number;

  constructor(line: number, cause: string) {
    super(cause);
    this.line = line;
  }
}

/** With aliases expanded. */
const nodesMax = 2_000_000;
const depthMax = 32;

export function parseTree(text: string): YamlNode {
  const lineCounter = new LineCounter();
  // The library's own check for duplicate keys takes quadratic time.
  const options = { schema: 'failsafe', uniqueKeys: false, prettyErrors: false } as const;
  const document = parseDocument(text, { ...options, lineCounter });
  const lineAt = (offset: number) => Math.max(1, lineCounter.linePos(offset).line);
  const [error] = document.errors;
  if (error?.code === 'MULTIPLE_DOCS')
    throw new Mistake(lineAt(error.pos[0]), 'a second document begins. Merge them, without `---`');
  if (error !== undefined)
    throw new Mistake(lineAt(error.pos[0]), `this is not YAML: ${causeOf(error.message)}`);
  const anchors = new Map<string, YamlNode>();
  const convert = (node: unknown, around: number, depth: number): YamlNode => {
    if (!isAlias(node) && !isScalar(node) && !isSeq(node) && !isMap(node))
      return { kind: 'empty', line: around, size: 1 };
    const line = node.range ? lineAt(node.range[0]) : around;
    if (depth > depthMax) throw new Mistake(line, `this is nested more than ${depthMax} times`);
    if (isAlias(node)) {
      const target = anchors.get(node.source);
      if (target !== undefined) return target;
      throw new Mistake(
        line,
        'no anchor before it has this name. Quote a value that begins with *',
      );
    }
    const tree = nodeOf(node, line, (child, at) => convert(child, at, depth + 1));
    if (tree.size > nodesMax) throw new Mistake(line, 'the aliases expand to too many values');
    if (node.anchor !== undefined) anchors.set(node.anchor, tree);
    return tree;
  };
  return convert(document.contents, 1, 0);
}

/** The library's messages end with the token that they are about. */
const causeOf = (message: string): string => message.split(/: |"| \\/, 1)[0] ?? '';

type Convert = (node: unknown, line: number) => YamlNode;

function nodeOf(node: Node, line: number, convert: Convert): YamlNode {
  if (node.tag !== undefined && node.tag !== 'tag:yaml.org,2002:str')
    throw new Mistake(line, 'a YAML tag is not allowed. Quote a value that begins with !');
  if (isSeq(node)) {
    const items = node.items.map((item) => convert(item, line));
    return { kind: 'list', line, items, size: items.reduce((sum, one) => sum + one.size, 1) };
  }
  if (isMap(node)) return mapOf(node.items, line, convert);
  const text = isScalar(node) ? String(node.value ?? '') : '';
  const isNull = isScalar(node) && node.type === 'PLAIN' && /^(|~|null|Null|NULL)$/.test(text);
  return isNull ? { kind: 'empty', line, size: 1 } : { kind: 'text', line, text, size: 1 };
}

function mapOf(
  pairs: readonly { readonly key: unknown; readonly value: unknown }[],
  line: number,
  convert: Convert,
): YamlNode {
  const entries = new Map<string, YamlEntry>();
  const merged: [string, YamlEntry][] = [];
  let size = 1;
  for (const pair of pairs) {
    const key = convert(pair.key, line);
    const value = convert(pair.value, key.line);
    size += value.size;
    if (size > nodesMax) throw new Mistake(key.line, 'the aliases expand to too many values');
    // A name such as `null` is a name like any other.
    const plain = isScalar(pair.key) ? String(pair.key.value ?? '') : undefined;
    const name = key.kind === 'text' ? key.text : plain;
    if (name === undefined) throw new Mistake(key.line, 'a name must be plain text');
    if (name === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN') {
      for (const one of value.kind === 'list' ? value.items : [value]) {
        if (one.kind !== 'map') throw new Mistake(key.line, '<< must name a map, as in <<: *base');
        for (const entry of one.entries) merged.push(entry);
      }
      continue;
    }
    const first = entries.get(name);
    if (first !== undefined)
      throw new Mistake(key.line, `this name is on line ${first.line} already. Merge the two`);
    entries.set(name, { line: key.line, value });
  }
  for (const [name, entry] of merged) if (!entries.has(name)) entries.set(name, entry);
  return { kind: 'map', line, entries, size };
}
