/** Places each resource of a stack to the right of its dependencies. */
import { type NodePosition, spaceApart, step } from '../../components/drawing.ts';

interface Node {
  readonly id: string;
  readonly needs: readonly string[];
}

export function layoutOf(resources: readonly Node[]): ReadonlyMap<string, NodePosition> {
  const byId = new Map(resources.map((one) => [one.id, one]));
  const columns = new Map<string, number>();
  const columnOf = (id: string): number => {
    const known = columns.get(id);
    if (known !== undefined) return known;
    columns.set(id, 0);
    const needs = byId.get(id)?.needs ?? [];
    const column = Math.max(-1, ...needs.map(columnOf)) + 1;
    columns.set(id, column);
    return column;
  };
  const byColumn = Map.groupBy(resources, ({ id }) => columnOf(id));
  const placed = new Map<string, NodePosition>();
  for (const column of [...byColumn.keys()].toSorted((a, b) => a - b)) {
    const preferred = (byColumn.get(column) ?? []).map(({ id, needs }, at) => {
      const heights = needs.flatMap((name) => placed.get(name)?.y ?? []);
      const mean = heights.reduce((sum, y) => sum + y, 0) / heights.length;
      return [id, heights.length === 0 ? at * step : mean] as const;
    });
    for (const [id, y] of spaceApart(preferred)) placed.set(id, { column, y });
  }
  return placed;
}
