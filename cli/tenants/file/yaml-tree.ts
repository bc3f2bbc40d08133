/**
 * Reads YAML as a tree of texts with their lines. No scalar gets a type from its spelling, so `no`,
 * `010` and `2026-01-01` stay what was typed. Errors quote no content, which could be a secret.
 */
import { isAlias, isMap, isScalar, isSeq, type Node } from 'yaml';
import { depthMax, Mistake, parseYaml, tooDeep } from './yaml-document.ts';

/** `size` and `depth` are with aliases expanded. */
export type YamlNode = {
  readonly line: number;
  readonly size: number;
  readonly depth: number;
} & Content;

type Content =
  | { readonly kind: 'empty' }
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly YamlNode[] }
  | { readonly kind: 'map'; readonly entries: ReadonlyMap<string, YamlEntry> };

export interface YamlEntry {
  /** The line of the key. */
  readonly line: number;
  readonly value: YamlNode;
}

/** A value counts as its characters, plus this number. */
const nodeSize = 16;
const sizeMax = 40_000_000;

/** What pasting leaves in a value: a typographic quote, or an invisible character. */
export const pasted = /^[‘’‚“”„]|^\s|\s$|[\u200b\u2060\ufeff]/;

export function parseTree(text: string, { allowsAliases = true } = {}): YamlNode {
  const { contents, lineAt } = parseYaml(text);
  const anchors = new Map<string, YamlNode>();
  // The size of all values so far, so that no alias is copied before it is counted.
  let size = 0;
  let deepest = 0;
  const count = (line: number, more: number, depth: number) => {
    size += more;
    deepest = Math.max(deepest, depth);
    if (depth > depthMax) throw tooDeep(line);
    if (size > sizeMax) throw new Mistake(line, 'the aliases expand to too many values');
  };
  const convert = (node: unknown, around: number, level: number): YamlNode => {
    if (!isAlias(node) && !isScalar(node) && !isSeq(node) && !isMap(node))
      return { kind: 'empty', line: around, size: nodeSize, depth: 0 };
    const line = node.range ? lineAt(node.range[0]) : around;
    if (isAlias(node)) {
      const target = anchors.get(node.source);
      if (target === undefined)
        throw new Mistake(
          line,
          'no anchor before it has this name. Quote a value that begins with *',
        );
      count(line, target.size, level + target.depth);
      return target;
    }
    const before = { size, deepest };
    deepest = 0;
    count(line, nodeSize + (isScalar(node) ? String(node.value).length : 0), level);
    const content = contentOf(node, line, (child, at) => convert(child, at, level + 1));
    const tree = Object.assign(content, { line, size: size - before.size, depth: deepest - level });
    deepest = Math.max(deepest, before.deepest);
    if (node.anchor !== undefined && allowsAliases) anchors.set(node.anchor, tree);
    return tree;
  };
  return convert(contents, 1, 0);
}

type Convert = (node: unknown, line: number) => YamlNode;

function contentOf(node: Node, line: number, convert: Convert): Content {
  if (node.tag !== undefined && node.tag !== 'tag:yaml.org,2002:str')
    throw new Mistake(line, 'a YAML tag is not allowed. Quote a value that begins with !');
  if (isSeq(node)) return { kind: 'list', items: node.items.map((item) => convert(item, line)) };
  if (isMap(node)) return mapOf(node.items, line, convert);
  const text = isScalar(node) ? String(node.value ?? '') : '';
  if (!isScalar(node) || node.type !== 'PLAIN') return { kind: 'text', text };
  const [found] = pasted.exec(text) ?? [];
  if (found !== undefined) {
    const code = found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
    const cause = /[‘’‚“”„]/.test(found)
      ? 'a typographic quote would become a part of the value. Use " instead'
      : `the invisible character U+${code} would become a part of the value. Remove it`;
    throw new Mistake(line, `${cause}, or put the whole value in " to keep the character`);
  }
  return /^(|~|null|Null|NULL)$/.test(text) ? { kind: 'empty' } : { kind: 'text', text };
}

function mapOf(
  pairs: readonly { readonly key: unknown; readonly value: unknown }[],
  line: number,
  convert: Convert,
): Content {
  const entries = new Map<string, YamlEntry>();
  const merged: [string, YamlEntry][] = [];
  for (const pair of pairs) {
    const key = convert(pair.key, line);
    const value = convert(pair.value, key.line);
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
  return { kind: 'map', entries };
}
