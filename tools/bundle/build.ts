/**
 * Bundles the sources, because loading about 1,500 files costs time and memory at each start.
 *
 *   build.ts FOLDER           for the launcher, which uses FOLDER/current until a source changes
 *   build.ts FOLDER SOURCE    the same for a test, with another entry point
 *   build.ts --package        into bundle/, which a package ships
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { usableMemoryBytes } from '#common/memory/memory-limit';
import { commands, mainFile, root, threads } from './entry-points.ts';
import { SourceGraph } from './source-graph.ts';
import { type BundleFacts, writeBundle } from './write-bundle.ts';

/** A command that can load more files than this is checked against all sources. */
const listedFilesMax = 1_000;
/** The build shares the cloud's limit of memory, and esbuild alone takes 600 MiB. */
const memoryBytesMin = 900 * 1024 ** 2;

/** Its name comes from its content, so that building it again gives the same package. */
async function buildForPackage(): Promise<void> {
  const folder = join(root, 'bundle');
  fs.rmSync(folder, { recursive: true, force: true });
  const { files } = await writeBundle(folder, mainFile);
  const digest = createHash('sha256');
  for (const file of files.toSorted()) digest.update(fs.readFileSync(file));
  fs.writeFileSync(join(folder, 'name'), `${digest.digest('hex').slice(0, 16)}\n`);
}

async function buildForLauncher(target: string, main: string): Promise<void> {
  const begun = new Date();
  const name = `${begun.getTime()}-${process.pid}`;
  const folder = join(target, name);
  const facts = await writeBundle(folder, main);
  fs.symlinkSync(root, join(folder, 'program'));
  // Packages are in the program's folder, or beside it where npm installed it.
  for (const [location, modules] of [
    [folder, join(root, 'node_modules')],
    [target, join(root, '../node_modules')],
  ] as const) {
    const link = join(location, 'node_modules');
    fs.rmSync(link, { force: true });
    if (fs.existsSync(modules)) fs.symlinkSync(modules, link);
  }
  if (main === mainFile) writeSourceLists(folder, facts);
  const current = join(target, 'current');
  const previous = fs.existsSync(current) ? fs.readFileSync(current, 'utf8').trim() : '';
  // A source that changed while it was read is newer than this.
  fs.writeFileSync(join(folder, 'begun'), '');
  fs.utimesSync(join(folder, 'begun'), begun, begun);
  fs.writeFileSync(join(folder, 'current'), `${name}\n`);
  fs.renameSync(join(folder, 'current'), current);
  removeUnused(target, [name, previous]);
}

/** What each command can load, for the launcher. `heavy` names the commands without a list. */
function writeSourceLists(folder: string, { inputs, started }: BundleFacts): void {
  const graph = new SourceGraph(root, inputs, started);
  fs.mkdirSync(join(folder, 'sources'));
  const write = (name: string, files: readonly string[]) => {
    const paths = graph.listOf(files);
    fs.writeFileSync(join(folder, 'sources', name), paths.join('\n'));
    fs.writeFileSync(join(folder, 'sources', `${name}.times`), paths.map(changeTimeOf).join(''));
  };
  const declared = [mainFile, 'cli/command-line.ts', 'cli/load-file.ts', ...commands.values()];
  // All that the help needs, or a hint that mentions a command.
  const declarations = graph.reachedFrom(declared, 'at-once');
  write('all', graph.reachedFrom([...declared, ...threads], 'ever'));
  write('help', declarations);
  const heavy: string[] = [];
  for (const [name, file] of commands) {
    const files = graph.reachedFrom([file], 'ever');
    if (files.length > listedFilesMax) heavy.push(name);
    else write(name, [...declarations, ...files]);
  }
  fs.writeFileSync(join(folder, 'heavy'), `${heavy.join(' ')}\n`);
}

/** As `find -printf '%C@ '` prints it. */
function changeTimeOf(path: string): string {
  const { ctimeNs } = fs.lstatSync(join(root, path), { bigint: true });
  return `${String(ctimeNs).replace(/\d{9}$/, '.$&')}0 `;
}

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

const [target, main = mainFile] = process.argv.slice(2);
if (target === undefined) throw new Error('usage: build.ts FOLDER [SOURCE] | build.ts --package');
if (target === '--package') await buildForPackage();
else if (usableMemoryBytes() >= memoryBytesMin) await buildForLauncher(target, main);
else
  console.error('Pileus runs from its sources, because building a bundle needs 1 GiB of memory.');
