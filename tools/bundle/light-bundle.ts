/**
 * The bundle of the commands. All declarations are in one chunk, and each module is evaluated when
 * it is first needed: esbuild turns a `require` into a lazy evaluation.
 */
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { commandFile, real, tableFile } from './entry-points.ts';

/** Only a process of the server's bundle imports these. */
export const withoutServers: Plugin = {
  name: 'without-servers',
  setup(builder) {
    builder.onResolve({ filter: /^#server\/start\/(up|run)$/ }, ({ path }) => ({
      path,
      external: true,
    }));
  },
};

export function lightSource(file: string, text: string): string {
  if (file === tableFile) return text.replaceAll(commandFile, '() => require($1)');
  // esbuild awaits a lazy module with a top-level `await` for an import, but not for `export *`.
  const awaited = text.replaceAll(/^export \* from ('[^']+');/gm, 'import $1; $&');
  // esbuild makes a chunk for each set of entry points. Now every one reaches all declarations.
  return `${awaited}\n;() => require(${JSON.stringify(join(real, tableFile))});`;
}
