/** Finds the metrics in the product's sources, where each name stands before its help text. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { root, trackedFiles } from '../tidy/sources.ts';

const declaration = /'(pileus_\w+)',\s*(?:help:\s*)?(?:'([^'\n]+ [^'\n]+)'|"([^"\n]+)")/g;

/** The help text of each metric. No one cloud exports them all, so a scrape would not do. */
export function declaredMetrics(): Map<string, string> {
  const sources = trackedFiles().filter(
    (path) => path.endsWith('.ts') && !/^(test|bench|tools)\/|\.test\.ts$|\/testing\//.test(path),
  );
  return new Map(
    sources.flatMap((path) =>
      [...fs.readFileSync(join(root, path), 'utf8').matchAll(declaration)].map(
        ([, name = '', help, quoted = '']) => [name, help ?? quoted] as const,
      ),
    ),
  );
}
