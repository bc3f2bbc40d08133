/** No files import each other in a circle, not even for types or lazily. */
import { expect, test } from 'vitest';
import { fileOf, importsOf, type Source, sources } from './sources.ts';

/** The strongly connected components, by Tarjan's algorithm. */
function circlesIn(graph: ReadonlyMap<string, readonly string[]>): string[][] {
  const order = new Map<string, number>();
  const lowest = new Map<string, number>();
  const open: string[] = [];
  const circles: string[][] = [];
  const visit = (file: string): number => {
    const own = order.size;
    order.set(file, own);
    open.push(file);
    let low = own;
    for (const next of graph.get(file) ?? []) {
      if (!order.has(next)) low = Math.min(low, visit(next));
      else if (open.includes(next)) low = Math.min(low, lowest.get(next) ?? order.get(next) ?? own);
    }
    lowest.set(file, low);
    if (low !== own) return low;
    const group = open.splice(open.indexOf(file));
    if (group.length > 1) circles.push(group.sort());
    return low;
  };
  for (const file of graph.keys()) if (!order.has(file)) visit(file);
  return circles;
}

test('no source file is in an import cycle', () => {
  const imported = (source: Source) =>
    importsOf(source).flatMap((name) => fileOf(source, name) ?? []);
  expect(circlesIn(new Map(sources().map((source) => [source.path, imported(source)])))).toEqual(
    [],
  );
});

test('the check detects a cycle', () => {
  const graph = { a: ['b'], b: ['c', 'd'], c: ['a'], d: ['d', 'e'], e: [] };
  expect(circlesIn(new Map(Object.entries(graph)))).toEqual([['a', 'b', 'c']]);
});
