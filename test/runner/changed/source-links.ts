/** What a source file takes from others when it runs. Types are left out. */

/** `name` is undefined for a whole module. */
export interface Import {
  readonly specifier: string;
  readonly name?: string | undefined;
}

export interface SourceLinks {
  readonly imports: readonly Import[];
  /** By the name under which they are exported. */
  readonly reexports: ReadonlyMap<string, Import>;
  /** The specifiers of `export *`. */
  readonly stars: readonly string[];
  readonly declared: ReadonlySet<string>;
  /** Quoted words that may be a path: of a program, a thread, data or a dynamic import. */
  readonly literals: ReadonlySet<string>;
}

const statement =
  /^(import|export) (type )?(\{[^}]*\}|\*(?: as \w+)?|\w+(?:, \{[^}]*\})?) from '([^']+)';/gm;
const declaration = /^export (?:async |abstract )?(?:function\*?|const|let|class) (\w+)/gm;

export function linksOf(text: string): SourceLinks {
  const imports: Import[] = [];
  const reexports = new Map<string, Import>();
  const stars: string[] = [];
  for (const [, verb, isType, clause = '', specifier = ''] of text.matchAll(statement)) {
    if (isType !== undefined) continue;
    if (clause === '*') stars.push(specifier);
    else
      for (const [alias, name] of namesOf(clause))
        if (verb === 'import') imports.push({ specifier, name });
        else reexports.set(alias, { specifier, name });
  }
  const captured = (within: string, pattern: RegExp) =>
    new Set([...within.matchAll(pattern)].map(([, word = '']) => word));
  const literals = captured(text.replace(statement, ''), /['"]([#\w./-]+)['"]/g);
  return { imports, reexports, stars, declared: captured(text, declaration), literals };
}

function namesOf(clause: string): [alias: string, name: string | undefined][] {
  if (!clause.startsWith('{')) return [[clause.replace('* as ', ''), undefined]];
  return clause
    .slice(1, -1)
    .split(',')
    .map((part) => part.trim().split(' '))
    .filter(([first]) => first !== '' && first !== 'type')
    .map(([name = '', , alias = name]) => [alias, name]);
}

export const withoutReexports = (text: string): string =>
  text.replace(statement, (whole, verb) => (verb === 'export' ? '' : whole));
