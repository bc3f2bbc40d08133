/**
 * A second bundle, for the commands that start no server. In the first, a command is spread over
 * about 70 chunks, and Node.js spends more on finding and linking those than on running them. Here
 * all declarations are in one chunk, and each module is evaluated when it is first needed.
 */
import { join, relative } from 'node:path';
import type { Plugin } from 'esbuild';
import type { SourceGraph } from './source-graph.ts';

export const tableFile = 'cli/command-table.ts';
/** Every command is run by these. */
const startFiles = ['cli/main.ts', 'cli/command-line.ts'];
/** A command that can load more files than this runs from the first bundle. */
const lightFilesMax = 1_000;

export interface LightPlan {
  /** All that the help needs, or a hint that mentions a command. */
  readonly declarations: readonly string[];
  /** What each light command can load besides. */
  readonly sources: ReadonlyMap<string, readonly string[]>;
}

export function planLight(graph: SourceGraph, commands: ReadonlyMap<string, string>): LightPlan {
  const all = [...commands].map(
    ([name, file]) => [name, graph.reachedFrom([file], 'ever')] as const,
  );
  return {
    declarations: graph.reachedFrom([...startFiles, ...commands.values()], 'at-once'),
    sources: new Map(all.filter(([, files]) => files.length <= lightFilesMax)),
  };
}

/** Leaves out what only the actions of the other commands import. */
export const withoutServers = (real: string, { sources }: LightPlan): Plugin => ({
  name: 'without-servers',
  setup(builder) {
    const running = new Set([...startFiles, ...[...sources.values()].flat()]);
    builder.onResolve({ filter: /^[.#]/ }, ({ path, kind, importer }) =>
      kind === 'dynamic-import' &&
      importer.endsWith('.ts') &&
      !running.has(relative(real, importer))
        ? { path, external: true }
        : undefined,
    );
  },
});

/** A source as the light bundle needs it. esbuild turns a `require` into a lazy evaluation. */
export function lightSource(real: string, file: string, text: string): string {
  if (file === 'cli/load-file.ts') return 'export const loadFile = (load) => load();';
  if (file === tableFile)
    return text.replaceAll(/new URL\(('[^']+'), import\.meta\.url\)/g, '() => require($1)');
  // esbuild makes a chunk for each set of entry points. Now every one reaches all declarations.
  return `${text}\n;() => require(${JSON.stringify(join(real, tableFile))});`;
}
