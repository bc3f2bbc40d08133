/**
 * Bundles the sources, because loading about 1,500 files costs time and memory at each start. The
 * launcher runs `node tools/program/join.ts FOLDER`, and uses the bundle named in FOLDER/current
 * until a source changes. `join.ts FOLDER SOURCE` bundles another entry point than `cli/main.ts`.
 */
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

const root = join(import.meta.dirname, '../..');
/** The program's path may be a symbolic link; see the launcher. */
const real = fs.realpathSync(root);

const [target, main = 'cli/main.ts'] = process.argv.slice(2);
if (target === undefined) throw new Error('usage: join.ts OUTPUT_FOLDER');

const entries = [
  main,
  'bench/load-thread.ts',
  'bench/neighbours/busy-thread.ts',
  'cloud/balancer/certificates/pem.ts',
  'cloud/billing/invoices/pdf-thread.ts',
  'cloud/billing/money/report-thread.ts',
  'cloud/image/content/digest-thread.ts',
  'cloud/metering/work/thread.ts',
  'cloud/orchestration/jobs/thread.ts',
  'core/state/sqlite/thread.ts',
  'common/mounts/link/link-main.ts',
  'common/work/task-thread.ts',
  'server/member/copier-main.ts',
  'server/planes/control-plane-main.ts',
  'server/workers/indexes/index-main.ts',
  'server/workers/worker-main.ts',
];

const thread = /new URL\('(\.[^']+)\.ts', import\.meta\.url\)/g;

/** `import.meta` keeps each source's original location; worker threads start from the bundle. */
const sourceLocations = (folder: string): Plugin => ({
  name: 'places',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const location = join(root, relative(real, path));
      const contents = fs
        .readFileSync(path, 'utf8')
        .replaceAll(thread, (_, name: string) => {
          const entry = relative(root, join(dirname(location), `${name}.ts`));
          if (!entries.includes(entry))
            throw new Error(
              `${entry} is not an entry point: add it to the list in tools/program/join.ts`,
            );
          const joined = join(folder, entry.replace(/\.ts$/, '.js'));
          return `new URL(${JSON.stringify(pathToFileURL(joined))})`;
        })
        .replaceAll('import.meta.dirname', JSON.stringify(dirname(location)))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(location)));
      return { contents, loader: 'ts' };
    });
  },
});

/**
 * Pure JavaScript packages with many files that every start loads. They are bundled with their
 * imports. Others stay external, because they may load binaries or their own files, start threads,
 * or lose exports.
 */
const joinedPackages = new Set([
  ...['ajv', 'fast-xml-parser', 'fastify', 'kysely', 'prom-client', 'typebox', 'undici', 'yaml'],
]);
/** Dependencies of those packages that must stay external, or that a start does not load. */
const externalPackages = new Set([
  ...['pino', '@fastify/ajv-compiler', '@fastify/fast-json-stringify-compiler', 'light-my-request'],
]);

const nameOf = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

const packages: Plugin = {
  name: 'packages',
  setup(builder) {
    builder.onResolve({ filter: /^[^./#]/ }, ({ path, importer, kind }) => {
      if (kind === 'entry-point') return undefined;
      // Dynamic imports stay external: a bundled CommonJS package would have only a default export.
      if (kind === 'dynamic-import') return { path, external: true };
      // Packages are in the program's folder, or next to it.
      const isOurs = !/^(\.\.|node_modules)\//.test(relative(real, importer));
      const isJoined = isOurs
        ? joinedPackages.has(nameOf(path))
        : !externalPackages.has(nameOf(path));
      return isJoined ? undefined : { path, external: true };
    });
  },
};

/**
 * Importing a built-in module evaluates all its lazy exports: `node:http` loads a whole second HTTP
 * client for its `WebSocket`. These shims read only the exports that the program uses.
 */
const lazyBuiltins: Plugin = {
  name: 'lazy-builtins',
  setup(builder) {
    builder.onResolve({ filter: /^node:(http|crypto|util)$/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'builtin' } : undefined,
    );
    builder.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: [
        `const builtin = process.getBuiltinModule('${path}');`,
        'const read = (name) => builtin[name];',
        'export default builtin;',
        ...Object.keys(process.getBuiltinModule(path) ?? {}).map(
          (name) => `export const ${name} = /* @__PURE__ */ read('${name}');`,
        ),
      ].join('\n'),
    }));
  },
};

async function joinInto(target: string): Promise<void> {
  const begun = new Date();
  const name = `${begun.getTime()}-${process.pid}`;
  const folder = join(target, name);
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n');
  // Packages are in the program's folder, or beside it where npm installed it.
  for (const [location, packages] of [
    [folder, join(root, 'node_modules')],
    [target, join(root, '../node_modules')],
  ] as const) {
    const link = join(location, 'node_modules');
    fs.rmSync(link, { force: true });
    if (fs.existsSync(packages)) fs.symlinkSync(packages, link);
  }
  const { outputFiles, metafile } = await build({
    metafile: true,
    write: false,
    absWorkingDir: root,
    entryPoints: Object.fromEntries(entries.map((entry) => [entry.replace(/\.ts$/, ''), entry])),
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    // V8 keeps the text in memory. Names stay as they are, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    // CommonJS packages need `require`.
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
    plugins: [sourceLocations(folder), lazyBuiltins, packages],
    logLevel: 'warning',
  });
  for (const { path, text } of outputFiles) {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, asAscii(text));
  }
  // This leads from a file in a stack trace to its sources.
  const sources = Object.entries(metafile.outputs).map(([path, { inputs }]) => [
    path.slice(path.lastIndexOf(`${name}/`) + name.length + 1),
    Object.keys(inputs),
  ]);
  fs.writeFileSync(join(folder, 'sources.json'), JSON.stringify(sources));
  const current = join(target, 'current');
  const previous = fs.existsSync(current) ? fs.readFileSync(current, 'utf8').trim() : '';
  // A source that changed while it was read is newer than this.
  fs.writeFileSync(join(folder, 'current'), `${name}\n`);
  fs.utimesSync(join(folder, 'current'), begun, begun);
  fs.renameSync(join(folder, 'current'), current);
  removeUnused(target, [name, previous]);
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

/** Keeps bundles that a running process may still load files from. */
function removeUnused(target: string, kept: readonly string[]): void {
  const running = fs
    .readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid))
    .map((pid) => {
      try {
        return fs.readFileSync(`/proc/${pid}/cmdline`, 'latin1');
      } catch {
        // The process has exited.
        return '';
      }
    });
  for (const entry of fs.readdirSync(target, { withFileTypes: true })) {
    if (!entry.isDirectory() || kept.includes(entry.name)) continue;
    if (running.some((line) => line.includes(entry.name))) continue;
    fs.rmSync(join(target, entry.name), { recursive: true, force: true });
  }
}

await joinInto(target);
