/** The bundle of the process that serves. What each of its starts loads is in one chunk. */
import { join, relative } from 'node:path';
import type { Plugin } from 'esbuild';
import { commandFile, real, tableFile } from './entry-points.ts';

/** With all that they import statically. None may import the optional half that way. */
const startFiles = ['cli/command-line.ts', 'server/start/up.ts'];
/** A process may never need the control plane, which therefore has a chunk of its own. */
const controlFiles = [...startFiles, 'server/control-plane/control-plane.ts'];
const filesBefore = (path: string) =>
  /^(server\/control-plane|cloud)\//.test(path) ? controlFiles : startFiles;

export const laterNamespace = 'later';

/** The commands are imported statically: after a `require`, esbuild would make all modules lazy. */
export function serverSource(file: string, text: string): string {
  if (file !== tableFile) return text;
  const imports: string[] = [];
  const table = text.replaceAll(commandFile, (_, path) => {
    const name = `command${imports.length}`;
    imports.push(`import * as ${name} from ${path};`);
    return `() => ${name}`;
  });
  return [...imports, table].join('\n');
}

/** esbuild makes a chunk for each set of entry points, so each dynamic import loads all of them. */
export const startTogether: Plugin = {
  name: 'start-together',
  setup(builder) {
    builder.onResolve({ filter: /^[.#]/, namespace: 'file' }, async (imported) => {
      const { kind, path, importer, resolveDir } = imported;
      if (kind !== 'dynamic-import' || !importer.endsWith('.ts')) return undefined;
      const found = await builder.resolve(path, { kind: 'import-statement', importer, resolveDir });
      if (found.errors.length > 0) return { errors: found.errors };
      return { path: relative(real, found.path), namespace: laterNamespace };
    });
    builder.onLoad({ filter: /./, namespace: laterNamespace }, ({ path }) => ({
      contents: [
        ...filesBefore(path).map((file) => `import ${JSON.stringify(join(real, file))};`),
        `export * from ${JSON.stringify(join(real, path))};`,
      ].join('\n'),
      resolveDir: real,
    }));
  },
};
