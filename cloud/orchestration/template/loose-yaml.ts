/**
 * Repairs invalid YAML that PyYAML accepts, and that thousands of templates contain:
 *
 * - Multi-line brackets and quotes that are indented too little, such as `]` directly below its
 *   key. Leading space means nothing within them, so adding some makes them valid.
 * - A lone dash within brackets, as in `[-, [a, b]]`. It is quoted.
 */
import { spend } from './meter.ts';

interface Open {
  quote: string;
  depth: number;
}

/** Returns equivalent valid YAML with the same line numbers. */
export function toStrictYaml(text: string): string {
  const open: Open = { quote: '', depth: 0 };
  let margin = 0;
  /** Lines indented further than this are the text of a `|` or `>`. */
  let literal: number | undefined;
  return text
    .split('\n')
    .map((line) => {
      const indent = line.search(/\S/);
      if (open.depth > 0 || open.quote !== '') {
        const read = scan(line, open);
        spend(1, margin);
        return indent < 0 ? line : ' '.repeat(margin + 1) + read;
      }
      if (indent < 0) return line;
      if (literal !== undefined && indent > literal) return line;
      literal = undefined;
      // The patterns below may start again at every word of the line.
      spend((line.length * line.split(/[:\-?] +[!&|>]/).length) / 64);
      const column = /^[\s]*(?:- +)*/.exec(line)?.[0].length ?? indent;
      if (/(?:^|[:\-?] +)(?:[!&]\S+ +)*[|>][-+0-9]*\s*(?:#.*)?$/.test(line)) {
        literal = /^\s*(?:- +)*[|>]/.test(line) ? indent : column;
        return line;
      }
      margin = column;
      return scan(line, open);
    })
    .join('\n');
}

/** Returns the line with lone dashes quoted, and updates the open quote and brackets in `open`. */
function scan(line: string, open: Open): string {
  const dashes: number[] = [];
  let fresh = true;
  for (let at = 0; at < line.length; at++) {
    const char = line[at] ?? '';
    const next = line[at + 1];
    if (open.quote !== '') {
      if (char === '\\' && open.quote === '"') at++;
      else if (char === "'" && open.quote === "'" && next === "'") at++;
      else if (char === open.quote) open.quote = '';
      continue;
    }
    if (char === ' ' || char === '\t') continue;
    if (char === '#' && (at === 0 || /\s/.test(line[at - 1] ?? ''))) break;
    const ends = next === undefined || next === ' ' || next === '\t';
    if (fresh && (char === '"' || char === "'")) {
      open.quote = char;
      fresh = false;
    } else if (char === '-' && fresh && open.depth > 0 && /[,\]}]/.test(next ?? '')) {
      dashes.push(at);
      fresh = false;
    } else if ((char === '[' || char === '{') && (fresh || open.depth > 0)) open.depth++;
    else if ((char === ']' || char === '}') && open.depth > 0) {
      open.depth--;
      fresh = false;
    } else if (char === ',' && open.depth > 0) fresh = true;
    else if (char === ':' && (ends || open.depth > 0)) fresh = true;
    else if ((char === '-' || char === '?') && fresh && ends) fresh = true;
    else if ((char === '!' || char === '&') && fresh) {
      while (at + 1 < line.length && !/\s/.test(line[at + 1] ?? '')) at++;
    } else fresh = false;
  }
  return [-1, ...dashes].map((at, index) => line.slice(at + 1, dashes[index])).join("'-'");
}
