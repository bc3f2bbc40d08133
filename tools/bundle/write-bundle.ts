/**
 * Writes the three parts of a bundle. Node.js spends more on finding and linking many chunks than
 * on running them, so the first two have one large chunk each.
 *
 *   light/   every command, except for the process that serves (light-bundle.ts)
 *   cli/     that process under `pileus up` (server-bundle.ts)
 *   threads/ threads, child processes and `pileus run`, which load only what they use
 */
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build, type Metafile, type Plugin } from 'esbuild';
import { commands, mainFile, real, root, threads } from './entry-points.ts';
import { lazyBuiltins, packages } from './foreign-imports.ts';
import { lightSource, withoutServers } from './light-bundle.ts';
import { serverSource, startTogether } from './server-bundle.ts';

export interface BundleFacts {
  readonly files: readonly string[];
  readonly inputs: Metafile['inputs'];
  /** By source: the entry points that it starts. */
  readonly started: ReadonlyMap<string, readonly string[]>;
}

/** A bundle has no absolute path. In the launcher's cache, a link leads to the program. */
const places = `const fs = process.getBuiltinModule('node:fs');
const { join } = process.getBuiltinModule('node:path');
const { pathToFileURL } = process.getBuiltinModule('node:url');
const link = join(import.meta.dirname, 'program');
const root = fs.existsSync(link) ? fs.readlinkSync(link) : join(import.meta.dirname, '..');
export const __sourcePath = (path) => join(root, path);
export const __sourceUrl = (path) => pathToFileURL(join(root, path)).href;
export const __bundlePath = (path) => join(import.meta.dirname, path);
export const __bundleUrl = (path) => pathToFileURL(__bundlePath(path));
`;
const manifest = { type: 'module', imports: { '#places': './places.js' } };

export async function writeBundle(folder: string, main: string): Promise<BundleFacts> {
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest)}\n`);
  fs.writeFileSync(join(folder, 'places.js'), places);
  const started = new Map<string, string[]>();
  const builtins = lazyBuiltins('shared');
  const isProgram = main === mainFile;
  const parts = await Promise.all([
    bundle([main], folder, [
      sources(started, serverSource),
      builtins,
      ...(isProgram ? [startTogether] : []),
    ]),
    bundle([...threads, ...(isProgram ? [main] : [])], join(folder, 'threads'), [
      sources(started, serverSource),
      builtins,
    ]),
  ]);
  const lightPlugins = [sources(new Map(), lightSource), lazyBuiltins('each-import')];
  const light = isProgram
    ? [await bundle([main], join(folder, 'light'), [...lightPlugins, withoutServers])]
    : [];
  const outputs = [...parts, ...light].flatMap(({ outputs }) => Object.entries(outputs));
  // This leads from a file in a stack trace to its sources.
  const origins = outputs.map(([path, { inputs }]) => [
    relative(folder, join(real, path)),
    Object.keys(inputs),
  ]);
  fs.writeFileSync(join(folder, 'sources.json'), JSON.stringify(origins));
  return {
    files: outputs.map(([path]) => join(real, path)),
    inputs: Object.assign({}, ...parts.map(({ inputs }) => inputs)),
    started,
  };
}

const loadFile = 'export const loadFile = (load) => load();';
const thread = /new URL\('(\.[^']+)\.ts', import\.meta\.url\)/g;
/** A source that names the running program can start it again, with any command. */
const ownProgram = 'process.argv[1]';

/** `import.meta` keeps each source's own location; threads start from the bundle. */
const sources = (started: Map<string, string[]>, adapt: typeof lightSource): Plugin => ({
  name: 'sources',
  setup(builder) {
    builder.onResolve({ filter: /^#places$/ }, ({ path }) => ({
      path,
      external: true,
      sideEffects: false,
    }));
    builder.onLoad({ filter: /\.ts$/, namespace: 'file' }, ({ path }) => {
      const file = relative(real, path);
      const original = file === 'cli/load-file.ts' ? loadFile : fs.readFileSync(path, 'utf8');
      const starts = original.includes(ownProgram) ? [...commands.values()] : [];
      const text = adapt(file, original)
        .replaceAll(thread, (_, name: string) => {
          const entry = join(dirname(file), name);
          if (!threads.includes(`${entry}.ts`))
            throw new Error(`${entry}.ts is not listed in tools/bundle/entry-points.ts: add it`);
          starts.push(`${entry}.ts`);
          return `__bundleUrl('threads/${entry}.js')`;
        })
        .replaceAll(ownProgram, "(__bundlePath('cli/main.js'))")
        .replaceAll('import.meta.dirname', `__sourcePath('${dirname(file)}')`)
        .replaceAll('import.meta.url', `__sourceUrl('${file}')`);
      started.set(file, starts);
      const names = [...new Set(text.match(/__(source|bundle)(Path|Url)\b/g))];
      const imports = names.length === 0 ? '' : `\nimport { ${names} } from '#places';`;
      return { contents: text + imports, loader: 'ts' };
    });
  },
});

async function bundle(starts: readonly string[], outdir: string, plugins: readonly Plugin[]) {
  const { outputFiles, metafile } = await build({
    metafile: true,
    write: false,
    absWorkingDir: root,
    entryPoints: Object.fromEntries(starts.map((entry) => [entry.replace(/\.ts$/, ''), entry])),
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    // V8 keeps the text in memory. Names stay as they are, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    // CommonJS packages need `require`.
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
    plugins: [...plugins, packages],
    logLevel: 'warning',
  });
  for (const { path, text } of outputFiles) {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, asAscii(text));
  }
  return metafile;
}

/**
 * V8 keeps source text at two bytes per character unless all of it fits in one. esbuild leaves such
 * characters in comments and regular expressions.
 */
const asAscii = (text: string): string =>
  text.replace(
    /[\u0080-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
