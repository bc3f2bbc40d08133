/**
 * Bundles the sources, because loading about 1,500 files costs time and memory at each start. The
 * launcher runs `node tools/program/join.ts FOLDER`, and uses the bundle named in FOLDER/current
 * until a source changes. `join.ts FOLDER SOURCE` bundles another entry point than `cli/main.ts`.
 */
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { commandFiles } from '../../cli/command-table.ts';
import { lazyBuiltins, packages } from './foreign-imports.ts';
import { lightSource, planLight, tableFile, withoutServers } from './light-bundle.ts';
import { SourceGraph } from './source-graph.ts';

const root = join(import.meta.dirname, '../..');
/** The program's path may be a symbolic link; see the launcher. */
const real = fs.realpathSync(root);

const [target, main = 'cli/main.ts'] = process.argv.slice(2);
if (target === undefined) throw new Error('usage: join.ts OUTPUT_FOLDER');

const commands = new Map(
  [...commandFiles].map(([name, file]) => [name, relative(root, fileURLToPath(file))]),
);

const entries = [
  main,
  ...commands.values(),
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
  'proxy/s3/notify/transports/delivery-main.ts',
  'server/member/copier-main.ts',
  'server/planes/control-plane-main.ts',
  'server/workers/indexes/index-main.ts',
  'server/workers/worker-main.ts',
];

const thread = /new URL\('(\.[^']+)\.ts', import\.meta\.url\)/g;

/** A source that names the running program can start it again, with any command. */
const ownProgram = 'process.argv[1]';

/** By source: the entry points that it starts. */
const started = new Map<string, string[]>();

/** `import.meta` keeps each source's original location; worker threads start from the bundle. */
const sourceLocations = (folder: string, isLight: boolean): Plugin => ({
  name: 'places',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const file = relative(real, path);
      const location = join(root, file);
      const text = fs.readFileSync(path, 'utf8');
      if (text.includes(ownProgram)) started.set(file, [...commands.values()]);
      const contents = (isLight ? lightSource(real, file, text) : text)
        .replaceAll(thread, (_, name: string) => {
          const entry = relative(root, join(dirname(location), `${name}.ts`));
          if (!entries.includes(entry))
            throw new Error(
              `${entry} is not an entry point: add it to the list in tools/program/join.ts`,
            );
          if (file !== tableFile) started.set(file, [...(started.get(file) ?? []), entry]);
          const joined = join(folder, entry.replace(/\.ts$/, '.js'));
          return `new URL(${JSON.stringify(pathToFileURL(joined))})`;
        })
        .replaceAll('import.meta.dirname', JSON.stringify(dirname(location)))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(location)));
      return { contents, loader: 'ts' };
    });
  },
});

async function joinInto(target: string): Promise<void> {
  const begun = new Date();
  const name = `${begun.getTime()}-${process.pid}`;
  const folder = join(target, name);
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n');
  // Packages are in the program's folder, or beside it where npm installed it.
  for (const [location, modules] of [
    [folder, join(root, 'node_modules')],
    [target, join(root, '../node_modules')],
  ] as const) {
    const link = join(location, 'node_modules');
    fs.rmSync(link, { force: true });
    if (fs.existsSync(modules)) fs.symlinkSync(modules, link);
  }
  const metafile = await bundle(entries, folder, [
    sourceLocations(folder, false),
    lazyBuiltins('large'),
  ]);
  if (main === 'cli/main.ts') await addLight(folder, new SourceGraph(root, metafile, started));
  // This leads from a file in a stack trace to its sources.
  const sources = Object.entries(metafile.outputs).map(([path, { inputs }]) => [
    path.slice(path.lastIndexOf(`${name}/`) + name.length + 1),
    Object.keys(inputs),
  ]);
  fs.writeFileSync(join(folder, 'sources.json'), JSON.stringify(sources));
  const current = join(target, 'current');
  const previous = fs.existsSync(current) ? fs.readFileSync(current, 'utf8').trim() : '';
  // A source that changed while it was read is newer than this.
  fs.writeFileSync(join(folder, 'begun'), '');
  fs.utimesSync(join(folder, 'begun'), begun, begun);
  fs.writeFileSync(join(folder, 'current'), `${name}\n`);
  fs.renameSync(join(folder, 'current'), current);
  removeUnused(target, [name, previous]);
}

/** Also writes the launcher's lists: the commands of the first bundle, and the sources of each. */
async function addLight(folder: string, graph: SourceGraph): Promise<void> {
  const plan = planLight(graph, commands);
  await bundle([main], join(folder, 'light'), [
    sourceLocations(folder, true),
    lazyBuiltins('each-import'),
    withoutServers(real, plan),
  ]);
  const heavy = [...commands.keys()].filter((name) => !plan.sources.has(name));
  fs.writeFileSync(join(folder, 'heavy'), `${heavy.join(' ')}\n`);
  fs.mkdirSync(join(folder, 'sources'));
  const write = (name: string, files: readonly string[]) => {
    const paths = graph.listOf(files);
    fs.writeFileSync(join(folder, 'sources', name), paths.join('\n'));
    fs.writeFileSync(join(folder, 'sources', `${name}.times`), paths.map(changeTimeOf).join(''));
  };
  write('all', graph.reachedFrom(entries, 'ever'));
  write('help', plan.declarations);
  for (const [name, files] of plan.sources) write(name, [...plan.declarations, ...files]);
}

/** As `find -printf '%C@ '` prints it. */
function changeTimeOf(path: string): string {
  const { ctimeNs } = fs.lstatSync(join(root, path), { bigint: true });
  return `${String(ctimeNs).replace(/\d{9}$/, '.$&')}0 `;
}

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
    plugins: [...plugins, packages(real)],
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
