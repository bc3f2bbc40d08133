/** Geometry of diagrams whose nodes are arranged in columns. */
export const columnPx = 216;
export const heightPx = 34;
export const step = 44;

export interface NodePosition {
  readonly column: number;
  readonly y: number;
}

/** Places each node as near to its preferred height as the node above allows. */
export function spaceApart(
  preferred: readonly (readonly [id: string, y: number])[],
): readonly (readonly [id: string, y: number])[] {
  let free = 0;
  return preferred
    .toSorted((a, b) => a[1] - b[1])
    .map(([id, y]) => {
      const at = Math.max(free, y);
      free = at + step;
      return [id, at];
    });
}

export const drawingWith = (betweenPx: number) => {
  const leftOf = (column: number): number => column * (columnPx + betweenPx);
  return {
    leftOf,
    /** The SVG path between two nodes; empty until both are placed. */
    curve: (one: NodePosition | undefined, other: NodePosition | undefined): string => {
      if (one === undefined || other === undefined) return '';
      const [left, right] = one.column < other.column ? [one, other] : [other, one];
      const [x1, y1] = [leftOf(left.column) + columnPx, left.y + heightPx / 2];
      const [x2, y2] = [leftOf(right.column), right.y + heightPx / 2];
      const middle = (x1 + x2) / 2;
      return `M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${x2} ${y2}`;
    },
    sizeOf: (positions: ReadonlyMap<string, NodePosition>) => {
      const all = [...positions.values()];
      const columns = Math.max(0, ...all.map(({ column }) => column));
      const height = Math.max(0, ...all.map(({ y }) => y)) + step;
      return { width: leftOf(columns) + columnPx, height };
    },
  };
};
