/** Whether an edit of a source file can change what the program does. */
import { isDeepStrictEqual } from 'node:util';
import { transformSync } from 'esbuild';
import { linksOf, withoutReexports } from './source-links.ts';

/**
 * Comments, types and formatting cannot. Nor can a re-export that is added or removed, because the
 * type checker finds the importers that miss it.
 */
export function changesBehavior(path: string, edit: { before: string; after: string }): boolean {
  const { reexports } = linksOf(edit.before);
  for (const [name, origin] of linksOf(edit.after).reexports)
    if (!isDeepStrictEqual(reexports.get(name) ?? origin, origin)) return true;
  const after = findCode(path, edit.after);
  return after === undefined || after !== findCode(path, edit.before);
}

/** Undefined after a syntax error, which the selected tests then report. */
function findCode(path: string, text: string): string | undefined {
  const loader = path.endsWith('x') ? 'tsx' : 'ts';
  try {
    return transformSync(withoutReexports(text), { loader, minifyWhitespace: true }).code;
  } catch (error) {
    if (error instanceof Error && 'errors' in error) return undefined;
    throw error;
  }
}
