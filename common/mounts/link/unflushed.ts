/** The answered changes that no flush has covered, in the order of their answers. */
import { ByteQueue } from '../../nbd/byte-queue.ts';
import { blockSizes } from '../../nbd/protocol.ts';

export interface Change {
  readonly offset: number;
  readonly length: number;
  /** Undefined for zeros. */
  readonly data: readonly Buffer[] | undefined;
}

/** Each change counts as at least a page, which limits their number too. */
const bytesOf = ({ data, length }: Change): number =>
  Math.max(data === undefined ? 0 : length, blockSizes.preferred);

export class Unflushed {
  bytes = 0;
  private readonly changes: Change[] = [];
  private droppedCount = 0;

  /** A flush that is sent now covers the changes before this mark. */
  get mark(): number {
    return this.droppedCount + this.changes.length;
  }

  add(change: Change): void {
    if (change.length <= 0) return;
    this.changes.push(change);
    this.bytes += bytesOf(change);
  }

  dropBefore(mark: number): void {
    const dropped = this.changes.splice(0, Math.max(0, mark - this.droppedCount));
    this.droppedCount += dropped.length;
    for (const change of dropped) this.bytes -= bytesOf(change);
  }

  /**
   * The newest content of every changed range. The results do not overlap, so they can be sent in
   * any order, and an interrupted resend never puts older data over a write with FUA.
   */
  newest(): Change[] {
    const { changes } = this;
    const ends = changes.flatMap(({ offset, length }) => [offset, offset + length]);
    const edges = [...new Set(ends)].sort((one, other) => one - other);
    const places = new Map(edges.map((edge, at) => [edge, at]));
    // For each edge, the last change of the range that begins there.
    const owners = new Int32Array(edges.length).fill(-1);
    for (const [at, { offset, length }] of changes.entries())
      owners.fill(at, places.get(offset), places.get(offset + length));
    const parts: Change[] = [];
    let [owner, start] = [-1, 0];
    for (const [at, edge] of edges.entries()) {
      if (owners[at] === owner) continue;
      const change = changes[owner];
      if (change !== undefined) parts.push(partOf(change, start, edge - start));
      [owner, start] = [owners[at] ?? -1, edge];
    }
    return parts;
  }
}

function partOf(change: Change, offset: number, length: number): Change {
  const rest = change.data && new ByteQueue(change.data);
  rest?.takePieces(offset - change.offset);
  return { offset, length, data: rest?.takePieces(length) };
}
