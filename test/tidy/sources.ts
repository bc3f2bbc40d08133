/** The source files of the repository and their imports, for the tidy tests. */
import * as fs from 'node:fs';
import { join, normalize } from 'node:path';
import { trackedFiles } from '../runner/repository.ts';

export const root = join(import.meta.dirname, '../..');

export interface Source {
  /** Path from the repository's root. */
  readonly path: string;
  /** The first folder of the path. */
  readonly module: string;
  readonly text: string;
  readonly isTest: boolean;
}

export { trackedFiles };

export function sources(): Source[] {
  const paths = trackedFiles().filter((path) => /\.tsx?$/.test(path) && path.includes('/'));
  return paths.map((path) => ({
    path,
    module: path.split('/')[0] ?? '',
    text: fs.readFileSync(join(root, path), 'utf8'),
    isTest: /\.(test|contract)\.ts$|\/(testing|bench|conformance|golden)\//.test(path),
  }));
}

/** The specifiers that a file imports or re-exports. */
export function importsOf(source: Source): string[] {
  const found = source.text.matchAll(
    /(?:^|\n)\s*(?:import|export)\s[^;'"]*?from\s*['"]([^'"]+)['"]|import\s*\(?\s*['"]([^'"]+)['"]/g,
  );
  return [...found].map((match) => match[1] ?? match[2] ?? '');
}

/** The file that an import names; undefined for packages. */
export function fileOf(source: Source, specifier: string): string | undefined {
  if (specifier.startsWith('.')) return normalize(join(source.path, '..', specifier));
  if (!specifier.startsWith('#')) return undefined;
  const file = `${specifier.slice(1)}.ts`;
  return fs.existsSync(join(root, file)) ? file : `${specifier.slice(1)}/index.ts`;
}
