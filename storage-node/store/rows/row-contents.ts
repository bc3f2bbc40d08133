/** Bulk row reads for replication: in disk order, coalesced, and bypassing the row cache. */
import type { Gate } from '#common';
import type { Row } from '#wire';
import type { Log } from '../../log/log.ts';
import { matches } from '../../log/record.ts';
import { type RowState, rowWithBody } from './row-state.ts';

export interface ListedRow {
  readonly sort: string;
  readonly state: RowState;
}

interface Stretch {
  readonly file: number;
  readonly from: number;
  until: number;
  readonly rows: ListedRow[];
}

/** Reading a gap of this size is cheaper than another read. */
const gapBytesMax = 32 * 1024;
const stretchBytesMax = 1024 * 1024;
const nothing = Buffer.alloc(0);

export class RowContents {
  private readonly log: Log;
  private readonly gate: Gate;

  constructor(log: Log, gate: Gate) {
    this.log = log;
    this.gate = gate;
  }

  /** Returns rows by sort key. Omits corrupt rows, and those that compaction has moved since. */
  async read(listed: readonly ListedRow[]): Promise<ReadonlyMap<string, Row>> {
    const contents = new Map<string, Row>();
    const inLog: ListedRow[] = [];
    for (const row of listed) {
      const { sort, state } = row;
      if (state.lost) continue;
      if (state.bodyLength > 0 || state.meta === undefined) inLog.push(row);
      else contents.set(sort, rowWithBody(sort, state, { meta: state.meta, body: nothing }));
    }
    await Promise.all(stretchesOf(inLog).map((stretch) => this.readStretch(stretch, contents)));
    return contents;
  }

  private async readStretch({ file, from, until, rows }: Stretch, contents: Map<string, Row>) {
    const pinned = this.log.pin(file);
    if (pinned === undefined) return;
    try {
      const bytes = Buffer.allocUnsafeSlow(until - from);
      const isAtHand = pinned.file.readCached(bytes, from) === bytes.length;
      const got = isAtHand
        ? bytes.length
        : await this.gate.within(() => pinned.file.read(bytes, from));
      for (const { sort, state } of rows) {
        const bodyAt = metaAt(state) + state.metaLength - from;
        const end = bodyAt + state.bodyLength;
        const body = bytes.subarray(bodyAt, end);
        const meta = state.meta ?? bytes.subarray(bodyAt - state.metaLength, bodyAt);
        const isGood = matches(body, state.bodyCrc) && matches(meta, state.metaCrc);
        if (end <= got && isGood) contents.set(sort, rowWithBody(sort, state, { meta, body }));
      }
    } finally {
      await this.log.unpin(pinned);
    }
  }
}

function metaAt(state: RowState): number {
  return state.offset + state.headBytes;
}

function stretchesOf(rows: readonly ListedRow[]): Stretch[] {
  const inOrder = [...rows].sort(
    ({ state: a }, { state: b }) => a.file - b.file || a.offset - b.offset,
  );
  const stretches: Stretch[] = [];
  for (const row of inOrder) {
    const { file, metaLength, bodyLength } = row.state;
    const from = metaAt(row.state);
    const until = from + metaLength + bodyLength;
    const last = stretches.at(-1);
    const isNear = last?.file === file && from - last.until <= gapBytesMax;
    if (last !== undefined && isNear && until - last.from <= stretchBytesMax) {
      last.until = Math.max(last.until, until);
      last.rows.push(row);
    } else stretches.push({ file, from, until, rows: [row] });
  }
  return stretches;
}
