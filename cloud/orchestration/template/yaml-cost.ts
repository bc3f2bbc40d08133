/** Charges for a YAML text before it is parsed, and for its aliases before they are expanded. */
import { type Alias, isAlias, isCollection, isPair, isScalar, Lexer, type Node } from 'yaml';
import { depthMax, isStored, limitExceeded, requireThread, spend, tooDeep } from './meter.ts';
import { problem } from './problem.ts';

/** 512 KiB of ordinary YAML has about 100,000 tokens, each costing 3 µs and 300 bytes. */
export const tokensMax = 300_000;
const valuesPerToken = 3;

/** One long token is not interrupted by the meter. */
const inlineCharactersMax = 64 * 1_024;

export function spendOnTokens(text: string): void {
  if (text.length > inlineCharactersMax) requireThread();
  let [count, depth] = [0, 0];
  for (const token of new Lexer().lex(text)) {
    spend(valuesPerToken, token.length);
    if (token === '[' || token === '{') depth++;
    else if (token === ']' || token === '}') depth--;
    if (depth > depthMax) throw tooDeep();
    if (++count > tokensMax && !isStored())
      throw limitExceeded(
        `A YAML document has more than ${tokensMax} tokens. Split it, or send it as JSON.`,
      );
  }
}

interface Size {
  values: number;
  bytes: number;
}

/** Charges for each alias, and binds it to its anchor to spare the library a full search. */
export function bindAliases(
  root: unknown,
  visit: (scalar: { value: unknown }, isKey: boolean) => void,
): void {
  /** An anchor has no size until its content has been read. */
  const anchors = new Map<string, { readonly node: Node; size?: Size }>();
  const total: Size = { values: 0, bytes: 0 };
  const add = (values: number, bytes: number) => {
    spend(values, bytes);
    total.values += values;
    total.bytes += bytes;
  };
  const bind = (alias: Alias) => {
    const anchor = anchors.get(alias.source);
    if (anchor === undefined) return;
    if (anchor.size === undefined)
      throw problem(
        `The alias *${alias.source} is used within its own anchor. Remove the circular reference`,
        'template-format',
        [],
      );
    add(anchor.size.values, anchor.size.bytes);
    resolveTo(alias, anchor.node);
  };
  const walk = (node: unknown, isKey: boolean, depth: number): void => {
    if (depth > depthMax) throw tooDeep();
    if (isAlias(node)) bind(node);
    else if (isPair(node)) {
      walk(node.key, true, depth);
      walk(node.value, false, depth);
    } else if (isScalar(node) || isCollection(node)) {
      const [anchor, before] = [{ node } as { node: Node; size?: Size }, { ...total }];
      if (node.anchor) anchors.set(node.anchor, anchor);
      if (isScalar(node)) visit(node, isKey);
      else for (const item of node.items) walk(item, false, depth + 1);
      total.values += 1;
      total.bytes += isScalar(node) && typeof node.value === 'string' ? node.value.length : 0;
      anchor.size = { values: total.values - before.values, bytes: total.bytes - before.bytes };
    }
  };
  walk(root, false, 0);
}

/** The library searches only `aliasResolveCache` if given, and still counts each anchor's uses. */
function resolveTo(alias: Alias, node: Node): void {
  const search = alias.resolve.bind(alias);
  alias.resolve = (document, context) =>
    context === undefined
      ? (node as ReturnType<Alias['resolve']>)
      : search(document, { ...context, aliasResolveCache: [node] });
}
