/** Reads the names of the services and methods between members from the source. */
import * as fs from 'node:fs';
import { join } from 'node:path';

const folders = 'block-gateway,cloud,core,failover,hosts,membership,replicator,server,shares';

const quotedIn = (text: string): string[] =>
  [...text.matchAll(/'([\w-]+)'/g)].map(([, name = '']) => name);

/** The sorted methods of each service, by the type argument of its `offer` call. */
export function offeredServices(root: string): Record<string, string[]> {
  const sources = fs
    .globSync(`{${folders}}/**/*.ts`, { cwd: root })
    .filter((path) => !/\.test\.ts$|\/testing\//.test(path))
    .map((path) => fs.readFileSync(join(root, path), 'utf8'));
  /** A declaration in the same file, or else an exported one. */
  const find = (source: string, pattern: string): string => {
    const own = new RegExp(pattern).exec(source);
    const exported = new RegExp(`export ${pattern}`);
    const match = own ?? sources.map((other) => exported.exec(other)).find(Boolean);
    if (!match) throw new Error(`No declaration matches ${pattern}`);
    return match[0];
  };
  const methodsOf = (source: string, type: string): string[] => {
    const text = find(source, `(interface ${type}\\b[^]*?\\n}|type ${type} =[^;]*;)`);
    const [head = ''] = text.split('{');
    const picked = [...head.matchAll(/Pick<[^,]+,([^>]+)>/g)].flatMap(([, of = '']) =>
      quotedIn(of),
    );
    const bases = /extends ([\w, ]+) $/.exec(head)?.[1]?.split(', ') ?? [];
    const own = [...text.matchAll(/^ {2}(?:readonly )?(\w+)[(:]/gm)].map(([, name = '']) => name);
    return [...picked, ...own, ...bases.flatMap((base) => methodsOf(source, base))];
  };
  const offers = sources.flatMap((source) =>
    [...source.matchAll(/(?:mesh|peers)\.offer(?:<(\w+)[^(]*)?\(\s*([\w'-]+)/g)].map(
      ([, type, name = '']) => {
        const [service] = quotedIn(name.includes("'") ? name : find(source, `const ${name} = .*`));
        if (type === undefined) throw new Error(`The offer of ${service} needs a type argument`);
        return [service, methodsOf(source, type).sort()];
      },
    ),
  );
  return Object.fromEntries(offers);
}
