/** The request history of each row, for the linearizability check, and the bodies of blobs. */
import { findViolation, type Operation, type Value } from '../../storm/linearizability.ts';
import type { Verdicts } from './verdicts.ts';

/** Limits the history between two checks, since the search grows with its length. */
const operationsMax = 48;
/** The search's step limit, which takes a few seconds. */
const stepsMax = 100_000;

export class Register {
  readonly partition: string;
  readonly sort: string;
  settled: Value;
  history: Operation[] = [];
  /** Incremented whenever a request starts or ends. */
  changes = 0;
  inFlight = 0;

  constructor(partition: string, sort: string) {
    this.partition = partition;
    this.sort = sort;
  }

  get ref() {
    return { table: 'object', partition: this.partition, sort: this.sort };
  }

  get name(): string {
    return `${this.partition}/${this.sort}`;
  }

  get isFull(): boolean {
    return this.history.length >= operationsMax;
  }

  get openChanges(): number {
    return this.history.filter(({ mayVanish }) => mayVanish).length;
  }

  /** Whether no request is in flight or has an unknown outcome. */
  get isQuiet(): boolean {
    return this.inFlight === 0 && this.history.every(({ mayVanish }) => !mayVanish);
  }

  /** Checks the history with a final read after recovery, and restarts it from that value. */
  settle(atMs: number, found: Value, verdicts: Verdicts): string | undefined {
    const { history, settled } = this;
    this.history = [];
    this.settled = found;
    const last: Operation = {
      startMs: atMs,
      endMs: atMs,
      mayVanish: false,
      told: `in the end ${found}`,
      apply: (state) => (state === found ? { next: state, isRead: true } : 'impossible'),
    };
    const order = findViolation([...history, last], settled, { stepsMax });
    if (verdicts.isFine(order)) return undefined;
    const told = [...history, last].map(
      (one) => `${one.startMs.toFixed(0)}…${one.endMs.toFixed(0)} ${one.told}`,
    );
    return `${this.name} was ${settled}: ${told.join('; ')}`;
  }
}

export interface Body {
  readonly length: number;
  readonly fill: string;
}

/** Bytes `offset` … `offset + length` of a body, fewer at its end. */
export function bytesOfBody({ length: all, fill }: Body, offset = 0, length = all): Buffer {
  return Buffer.alloc(all, fill).subarray(offset, offset + length);
}

export class Bodies {
  private readonly known = new Map<string, Body>();
  private count = 0;

  make(length: number): { readonly bytes: Buffer; readonly body: Body } {
    const body = { length, fill: `body ${++this.count} ` };
    return { bytes: bytesOfBody(body), body };
  }

  note(id: string, body: Body): void {
    this.known.set(id, body);
  }

  get(id: string): Body {
    const body = this.known.get(id);
    if (body === undefined) throw new Error(`nobody wrote ${id}`);
    return body;
  }

  /** An ID has 32 digits if the blob is replicated, and 38 if it is erasure-coded. */
  static idsIn(text: Value): string[] {
    return [...(text ?? '').matchAll(/[0-9a-f]{32}(?:[0-9a-f]{6})?/g)].map(([id]) => id);
  }
}
