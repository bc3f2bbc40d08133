/** Which sources a command can load. The launcher compares their times with those in the bundle. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import type { Metafile } from 'esbuild';
import { tableFile } from './entry-points.ts';
import { laterNamespace } from './server-bundle.ts';

/** These decide what an import names, and how it is bundled. npm's package has no lock file. */
const buildFiles = ['package.json', 'package-lock.json'];

export class SourceGraph {
  private readonly root: string;
  private readonly inputs: Metafile['inputs'];
  private readonly started: ReadonlyMap<string, readonly string[]>;

  /** `started` has the entry points that each source starts as a thread or process. */
  constructor(root: string, inputs: Metafile['inputs'], started: SourceGraph['started']) {
    this.root = root;
    this.inputs = inputs;
    this.started = started;
  }

  /** The program's own files, without those of packages. */
  reachedFrom(files: readonly string[], how: 'at-once' | 'ever'): string[] {
    const unknown = files.find((file) => !(file in this.inputs));
    if (unknown !== undefined) throw new Error(`esbuild does not list ${unknown} as a source`);
    const reached = new Set(files);
    for (const file of reached) {
      // A command loads only its own entry of the table.
      if (file === tableFile) continue;
      for (const { path: named, kind } of this.inputs[file]?.imports ?? []) {
        const path = named.replace(`${laterNamespace}:`, '');
        if (isOwn(path) && (how === 'ever' || kind !== 'dynamic-import')) reached.add(path);
      }
      if (how === 'ever') for (const entry of this.started.get(file) ?? []) reached.add(entry);
    }
    return [...reached].filter((file) => file in this.inputs);
  }

  /** With their folders, since one that is moved into place keeps the times of its files. */
  listOf(files: readonly string[]): string[] {
    const present = buildFiles.filter((name) => fs.existsSync(join(this.root, name)));
    const paths = new Set([...present, ...files]);
    for (const name of fs.readdirSync(import.meta.dirname)) paths.add(`tools/bundle/${name}`);
    for (const path of paths) if (path.includes('/')) paths.add(dirname(path));
    return [...paths];
  }
}

const isOwn = (path: string): boolean => !/^(\.\.|node_modules)\/|:/.test(path);
