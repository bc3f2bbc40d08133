/**
 * Joins the sources into few files of JavaScript: to find, compile and keep a thousand and a half costs time at each start, and memory. The launcher asks for it (`node tools/program/join.ts FOLDER`) and runs what is named in FOLDER/current until a source changes.
 * `join.ts FOLDER SOURCE` does it for another program than `cli/main.ts`, such as one that a test starts dozens of times.
 */
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

const root = join(import.meta.dirname, '../..');
/** The program may be seen through a link: the launcher says why. */
const real = fs.realpathSync(root);

const [target, main = 'cli/main.ts'] = process.argv.slice(2);
if (target === undefined) throw new Error('usage: join.ts OUTPUT_FOLDER');

/** What a thread or a process is started with. */
const entries = [
  main,
  'bench/load-worker.ts',
  'cloud/billing/invoices/pdf-thread.ts',
  'cloud/billing/money/report-thread.ts',
  'cloud/image/content/digest-thread.ts',
  'cloud/metering/work/thread.ts',
  'cloud/orchestration/jobs/thread.ts',
  'cloud/state/sqlite/worker.ts',
  'common/work/task-thread.ts',
  'server/member/copier-main.ts',
  'server/planes/control-plane-main.ts',
  'server/workers/indexes/index-main.ts',
  'server/workers/worker-main.ts',
];

const thread = /new URL\('(\.[^']+)\.ts', import\.meta\.url\)/g;

/** `import.meta` keeps each source's original location; worker threads start from the bundle. */
const places = (folder: string): Plugin => ({
  name: 'places',
  setup(made) {
    made.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const place = join(root, relative(real, path));
      const contents = fs
        .readFileSync(path, 'utf8')
        .replaceAll(thread, (_, name: string) => {
          const entry = relative(root, join(dirname(place), `${name}.ts`));
          if (!entries.includes(entry))
            throw new Error(
              `${entry} is not an entry point: add it to the list in tools/program/join.ts`,
            );
          const joined = join(folder, entry.replace(/\.ts$/, '.js'));
          return `new URL(${JSON.stringify(pathToFileURL(joined))})`;
        })
        .replaceAll('import.meta.dirname', JSON.stringify(dirname(place)))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(place)));
      return { contents, loader: 'ts' };
    });
  },
});

/**
 * Packages that every start reads, up to hundreds of files each, and that are nothing but code: they are joined with what they import.
 * The others stay as they come: they may load binaries or files of their own, start threads, or lose their exports.
 */
const joinedPackages = new Set([
  ...['ajv', 'fast-xml-parser', 'fastify', 'kysely', 'prom-client', 'typebox', 'undici', 'yaml'],
]);
/** What those import and is of the other kind. */
const apart = new Set(['pino']);

const nameOf = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

const packages: Plugin = {
  name: 'packages',
  setup(made) {
    made.onResolve({ filter: /^[^./#]/ }, ({ path, importer, kind }) => {
      if (kind === 'entry-point') return undefined;
      // What is asked for later comes as it is: joined, one written for `require` would have a default export alone.
      if (kind === 'dynamic-import') return { path, external: true };
      // Packages are in the program's folder, or beside it.
      const isOurs = !/^(\.\.|node_modules)\//.test(relative(real, importer));
      const isJoined = isOurs ? joinedPackages.has(nameOf(path)) : !apart.has(nameOf(path));
      return isJoined ? undefined : { path, external: true };
    });
  },
};

async function joinInto(target: string): Promise<void> {
  const begun = new Date();
  const name = `${begun.getTime()}-${process.pid}`;
  const folder = join(target, name);
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n');
  // Packages are in the program's folder, or beside it where npm installed it.
  for (const [place, packages] of [
    [folder, join(root, 'node_modules')],
    [target, join(root, '../node_modules')],
  ] as const) {
    const link = join(place, 'node_modules');
    fs.rmSync(link, { force: true });
    if (fs.existsSync(packages)) fs.symlinkSync(packages, link);
  }
  const { outputFiles } = await build({
    write: false,
    absWorkingDir: root,
    entryPoints: Object.fromEntries(entries.map((entry) => [entry.replace(/\.ts$/, ''), entry])),
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    // For packages that were written for it.
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
    plugins: [places(folder), packages],
    logLevel: 'warning',
  });
  for (const { path, text } of outputFiles) {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, asAscii(text));
  }
  const current = join(target, 'current');
  const previous = fs.existsSync(current) ? fs.readFileSync(current, 'utf8').trim() : '';
  // A source that changed while it was read is newer than this.
  fs.writeFileSync(join(folder, 'current'), `${name}\n`);
  fs.utimesSync(join(folder, 'current'), begun, begun);
  fs.renameSync(join(folder, 'current'), current);
  removeUnused(target, [name, previous]);
}

/** V8 keeps every file's text, at two bytes a character if one character needs them. esbuild leaves some in comments and regular expressions. */
const asAscii = (text: string): string =>
  text.replace(
    /[\u0080-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** A process goes on loading from the files it was started from. */
function removeUnused(target: string, kept: readonly string[]): void {
  const running = fs
    .readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid))
    .map((pid) => {
      try {
        return fs.readFileSync(`/proc/${pid}/cmdline`, 'latin1');
      } catch {
        // It has ended since.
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
