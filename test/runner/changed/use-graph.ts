/**
 * Which files use which. An import from an `index.ts` leads to the file that declares the name, and
 * not to everything that the index exports.
 */
import { dirname, join } from 'node:path';
import { type Import, linksOf, type SourceLinks } from './source-links.ts';

export const isSource = (path: string): boolean => /\.tsx?$/.test(path);

export class UseGraph {
  private readonly paths: ReadonlySet<string>;
  private readonly folders = new Set<string>();
  private readonly links = new Map<string, SourceLinks>();
  /** By file: the sources that depend on it, and on all that it uses. */
  private readonly users = new Map<string, Set<string>>();
  /** By file: the sources that only import a name through it. */
  private readonly passers = new Map<string, Set<string>>();

  /** `paths` includes deleted files, for which `findText` returns nothing. */
  constructor(paths: readonly string[], findText: (path: string) => string | undefined) {
    this.paths = new Set(paths);
    const locating = new Set<string>();
    for (const path of paths) {
      for (let at = dirname(path); at !== '.'; at = dirname(at)) this.folders.add(at);
      const text = isSource(path) ? findText(path) : undefined;
      if (text !== undefined) this.links.set(path, linksOf(text));
      if (text?.includes('import.meta')) locating.add(path);
    }
    for (const [user, { imports, literals }] of this.links) {
      for (const { specifier, name } of imports) this.use(user, this.fileOf(user, specifier), name);
      for (const literal of literals)
        for (const path of this.namedBy(user, literal, locating.has(user))) this.use(user, path);
    }
  }

  /** Every file that the changed ones can affect, with the nearest changed file. */
  affectedBy(changed: readonly string[]): Map<string, string> {
    const causes = new Map(changed.map((path) => [path, path]));
    for (const path of changed)
      for (const user of this.passers.get(path) ?? [])
        if (!causes.has(user)) causes.set(user, path);
    // The iteration also visits the entries that it adds.
    for (const [path, cause] of causes)
      for (const user of this.users.get(path) ?? []) if (!causes.has(user)) causes.set(user, cause);
    return causes;
  }

  private use(user: string, path: string | undefined, name?: string): void {
    if (path === undefined) return;
    const links = this.links.get(path);
    const origin = name === undefined ? undefined : this.originOf(path, name);
    if (origin !== undefined) {
      add(this.passers, path, user);
      this.use(user, this.fileOf(path, origin.specifier), origin.name);
      return;
    }
    add(this.users, path, user);
    if (links === undefined || (name !== undefined && links.declared.has(name))) return;
    for (const { specifier, name } of links.reexports.values())
      this.use(user, this.fileOf(path, specifier), name);
    for (const specifier of links.stars) this.use(user, this.fileOf(path, specifier));
  }

  /** Where a file has a name from, if it re-exports it. */
  private originOf(path: string, name: string): Import | undefined {
    const links = this.links.get(path);
    if (links === undefined || links.declared.has(name)) return undefined;
    const named = links.reexports.get(name);
    if (named !== undefined) return named;
    const specifier = links.stars.find((star) => {
      const other = this.fileOf(path, star) ?? '';
      return this.links.get(other)?.declared.has(name) || this.originOf(other, name) !== undefined;
    });
    return specifier === undefined ? undefined : { specifier, name };
  }

  /** Undefined for a package. */
  private fileOf(user: string, specifier: string): string | undefined {
    const candidates = specifier.startsWith('#')
      ? [`${specifier.slice(1)}.ts`, `${specifier.slice(1)}/index.ts`]
      : [join(dirname(user), specifier)];
    return candidates.find((path) => this.paths.has(path));
  }

  /** A file from here or from the root, or the files of a folder that is found from here. */
  private namedBy(user: string, literal: string, knowsLocation: boolean): string[] {
    if (!knowsLocation && !/^#|\.\w+$/.test(literal)) return [];
    const file = this.fileOf(user, literal);
    if (file !== undefined) return [file];
    if (literal.includes('.') && this.paths.has(literal)) return [literal];
    const folder = join(dirname(user), literal).replace(/\/$/, '');
    if (!knowsLocation || !this.folders.has(folder) || user.startsWith(`${folder}/`)) return [];
    return [...this.paths].filter(
      (path) => path.startsWith(`${folder}/`) && !path.endsWith('.test.ts'),
    );
  }
}

function add(sets: Map<string, Set<string>>, key: string, value: string): void {
  sets.set(key, (sets.get(key) ?? new Set<string>()).add(value));
}
