/** The in-memory state of a stored row. */
import type { Row, Version } from '#wire';
import { padded } from '../../log/record.ts';

export interface RowState {
  readonly version: Version;
  readonly deleted: boolean;
  readonly bytes: number;
  readonly metaLength: number;
  readonly metaCrc: number;
  readonly bodyLength: number;
  readonly bodyCrc: number;
  readonly headBytes: number;
  /** The row failed its checksum and awaits repair. */
  readonly lost: boolean;
  /** Undefined if it is stored only in the log. */
  readonly meta: Buffer | undefined;
  /** Undefined unless cached, or held by the index. */
  readonly body: Buffer | undefined;
  /** The position of the row's record, set when its group is durable. */
  file: number;
  offset: number;
}

export function recordLength(state: RowState): number {
  return padded(state.headBytes + state.metaLength + state.bodyLength);
}

export function rowOf(sort: string, state: RowState, meta: Buffer): Row {
  return {
    sort,
    version: state.version,
    deleted: state.deleted,
    meta,
    bytes: state.bytes,
    bodyLength: state.bodyLength,
  };
}

export function rowWithBody(
  sort: string,
  { version, deleted, bytes, bodyLength }: RowState,
  { meta, body }: { readonly meta: Buffer; readonly body: Buffer },
): Row {
  return { sort, version, deleted, meta, bytes, bodyLength, body };
}
