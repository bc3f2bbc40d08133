/**
 * Path patterns of access rules: `{name}` and `*` match one or more characters other than a slash,
 * and `**` matches anything.
 *
 * Matching uses shift-and: bit n is set while the first n tokens match the input so far. It takes
 * time linear in the path for each 32 tokens, whereas a regular expression could backtrack.
 */
import { LRUCache } from 'lru-cache';

interface Compiled {
  readonly tokenCount: number;
  /** For each literal character, the states that it enters. */
  readonly entered: ReadonlyMap<number, Int32Array>;
  /** The states after `*` and `{name}`, which any character but a slash enters and keeps. */
  readonly segments: Int32Array;
  /** The states followed by `**`, which any character keeps. */
  readonly anything: Int32Array;
}

const tokenPattern = /\{[^}]*\}|\*\*|\*|[^{}*]/g;
const slash = '/'.charCodeAt(0);
const compiled = new LRUCache<string, Compiled>({ max: 1_000 });

export function matchesPath(pattern: string, path: string): boolean {
  const known = compiled.get(pattern) ?? compile(pattern);
  compiled.set(pattern, known);
  const { tokenCount, entered, segments, anything } = known;
  const states = new Int32Array(segments.length);
  setBit(states, 0);
  for (let at = 0; at < path.length; at++) {
    const code = path.charCodeAt(at);
    const literal = entered.get(code);
    let carry = 0;
    let alive = 0;
    for (let word = 0; word < states.length; word++) {
      const before = states[word] ?? 0;
      const segment = code === slash ? 0 : (segments[word] ?? 0);
      const advanced = ((before << 1) | carry) & ((literal?.[word] ?? 0) | segment);
      const after = advanced | (before & (segment | (anything[word] ?? 0)));
      carry = before >>> 31;
      states[word] = after;
      alive |= after;
    }
    if (alive === 0) return false;
  }
  return (((states[tokenCount >> 5] ?? 0) >>> (tokenCount & 31)) & 1) === 1;
}

function compile(pattern: string): Compiled {
  const tokens: readonly string[] = pattern.match(tokenPattern) ?? [];
  const words = (tokens.length >> 5) + 1;
  const entered = new Map<number, Int32Array>();
  const [segments, anything] = [new Int32Array(words), new Int32Array(words)];
  let state = 0;
  for (const token of tokens) {
    if (token === '**') setBit(anything, state);
    else if (token === '*' || token.length > 1) setBit(segments, ++state);
    else {
      const bits = entered.get(token.charCodeAt(0)) ?? new Int32Array(words);
      entered.set(token.charCodeAt(0), bits);
      setBit(bits, ++state);
    }
  }
  return { tokenCount: state, entered, segments, anything };
}

function setBit(bits: Int32Array, at: number): void {
  bits[at >> 5] = (bits[at >> 5] ?? 0) | (1 << (at & 31));
}
