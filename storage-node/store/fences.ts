/** Fences: the lowest epoch that may still write, per scope. */
import { assert } from '#common';
import { type BlobWriteOptions, type Fence, purgeFenceScope, referenceFenceScope } from '#wire';
import { fenced, referenceLate, rowFenced } from '../failures.ts';
import type { BufferedIndex } from '../index/buffered-index.ts';
import { fenceKey } from '../index/keys.ts';
import type { Decided } from '../index/lookups.ts';
import type { LogPosition } from '../log/log.ts';
import { headBytesOf, padded, type RecordFields, recordTypes } from '../log/record.ts';
import type { RecordHeads } from '../log/record-heads.ts';
import type { Committer, Effect } from './committer.ts';
import type { Ledger } from './ledger.ts';

type LiveBytes = Pick<Ledger, 'addLive' | 'dropLive'>;
type Appender = Pick<Committer, 'append' | 'checkSpace'>;

interface FenceState {
  readonly epoch: number;
  file: number;
  offset: number;
}

/** More scopes than the object service and the active volumes use. */
const cachedScopesMax = 4_096;
const nothing = Buffer.alloc(0);

function fieldsOf(scope: string, epoch: number): RecordFields {
  return {
    type: recordTypes.fence,
    flags: 0,
    hash: 0,
    table: '',
    partition: scope,
    sort: '',
    version: { timeUs: 0, coordinator: 0 },
    bytes: epoch,
    meta: nothing,
    body: [],
    bodyLength: 0,
  };
}

function lengthOf(scope: string): number {
  return padded(headBytesOf({ table: '', partition: scope, sort: '' }));
}

export function fenceRecord(
  scope: string,
  text: string,
): LogPosition & { readonly length: number } {
  const [, file = 0, offset = 0] = text.split(' ').map(Number);
  return { file, offset, length: lengthOf(scope) };
}

export class Fences {
  private readonly index: BufferedIndex;
  private readonly ledger: LiveBytes;
  private readonly pending = new Map<string, FenceChange>();
  /** Caches the current epochs, which saves an index lookup for each fenced request. */
  private readonly epochs = new Map<string, number>();
  private forgotten: number | undefined;

  constructor(index: BufferedIndex, ledger: LiveBytes) {
    this.index = index;
    this.ledger = ledger;
  }

  private current(scope: string): FenceState | undefined {
    return this.pending.get(scope)?.after ?? this.committed(scope);
  }

  private committed(scope: string): FenceState | undefined {
    const text = this.index.get(fenceKey(scope));
    if (text === undefined) return undefined;
    const [epoch = 0, file = 0, offset = 0] = text.split(' ').map(Number);
    return { epoch, file, offset };
  }

  /** Adds the index keys that `check` and `checkRow` read. */
  addKeys(keys: string[], fence: Fence | undefined): string[] {
    if (fence !== undefined && !this.epochs.has(fence.scope)) keys.push(fenceKey(fence.scope));
    return keys;
  }

  /** Adds the index key that `checkReferences` reads. */
  addReferenceFenceKey(keys: string[], heldSinceUs: number | undefined): string[] {
    if (heldSinceUs === undefined) return keys;
    return this.addKeys(keys, { scope: referenceFenceScope, epoch: heldSinceUs });
  }

  /** Adds the index key that `forgottenUs` reads. */
  addPurgeFenceKey(keys: string[]): string[] {
    if (this.forgotten === undefined) keys.push(fenceKey(purgeFenceScope));
    return keys;
  }

  /** Rejects a blob write of an older epoch. A fence that is not durable yet already counts. */
  check(options: BlobWriteOptions): void {
    if (options.fence === undefined) return;
    const inForce = this.inForce(options.fence.scope);
    if (options.fence.epoch < inForce) throw fenced(options.fence, inForce);
  }

  checkRow(fence: Fence | undefined): void {
    if (fence === undefined) return;
    const inForce = this.inForce(fence.scope);
    if (fence.epoch < inForce) throw rowFenced(fence, inForce);
  }

  checkReferences(heldSinceUs: number | undefined): void {
    if (heldSinceUs !== undefined && heldSinceUs < this.inForce(referenceFenceScope))
      throw referenceLate();
  }

  private inForce(scope: string): number {
    const known = this.epochs.get(scope) ?? this.pending.get(scope)?.after.epoch;
    if (known !== undefined) return known;
    const epoch = this.committed(scope)?.epoch ?? 0;
    if (this.epochs.size >= cachedScopesMax) this.epochs.clear();
    this.epochs.set(scope, epoch);
    return epoch;
  }

  async raise(fence: Fence, committer: Appender): Promise<number> {
    const { scope, epoch } = fence;
    const raise = async () => {
      const current = this.current(scope);
      if (current !== undefined && current.epoch >= epoch) {
        await this.pending.get(scope)?.done;
        return current.epoch;
      }
      committer.checkSpace();
      await this.append(scope, epoch, committer);
      return epoch;
    };
    return await this.index.decide('client', () => [fenceKey(scope)], raise);
  }

  private append(scope: string, epoch: number, committer: Appender): Promise<void> {
    const change = this.change(scope, epoch);
    change.done = committer.append(fieldsOf(scope, epoch), () => change);
    return change.done;
  }

  /** Creates the pending change. Recovery calls this directly, since the record exists. */
  change(scope: string, epoch: number): FenceChange {
    const before = this.current(scope);
    // Invariant: a fence never decreases, or a fenced writer would be admitted again.
    assert(before === undefined || before.epoch <= epoch, 'a fence does not decrease');
    const parts = { pending: this.pending, ledger: this.ledger };
    const change = new FenceChange(scope, before, { epoch, file: 0, offset: 0 }, parts);
    this.pending.set(scope, change);
    this.epochs.delete(scope);
    // If the write fails, the cached value is only stricter than necessary.
    if (scope === purgeFenceScope) this.forgotten = Math.max(epoch, this.forgotten ?? 0);
    return change;
  }

  /** The timestamp of the newest purged tombstone, or 0. Read for every row write. */
  get forgottenUs(): number {
    this.forgotten ??= this.current(purgeFenceScope)?.epoch ?? 0;
    return this.forgotten;
  }

  epochOf(scope: string): number {
    return this.current(scope)?.epoch ?? -1;
  }

  /** Rewrites a fence whose log record is corrupt. Returns false in that case. */
  async verify(
    scope: string,
    text: string,
    {
      heads,
      committer,
    }: { readonly heads: Pick<RecordHeads, 'isGood'>; readonly committer: Appender },
  ): Promise<boolean> {
    const record = fenceRecord(scope, text);
    if (await heads.isGood(record, record.length)) return true;
    await this.copy(scope, record, committer);
    return false;
  }

  /** The position of the fence's record. */
  locate(scope: string): Decided<LogPosition | undefined> {
    return this.index.decide(
      'upkeep',
      () => [fenceKey(scope)],
      () => this.current(scope),
    );
  }

  copy(
    scope: string,
    position: LogPosition,
    committer: Appender,
  ): Decided<Promise<void> | undefined> {
    const copy = () => {
      const current = this.current(scope);
      if (
        current === undefined ||
        current.file !== position.file ||
        current.offset !== position.offset
      )
        return undefined;
      return this.append(scope, current.epoch, committer);
    };
    return this.index.decide('upkeep', () => [fenceKey(scope)], copy);
  }
}

interface FenceParts {
  readonly pending: Map<string, FenceChange>;
  readonly ledger: LiveBytes;
}

export class FenceChange implements Effect {
  private readonly scope: string;
  private readonly before: FenceState | undefined;
  readonly after: FenceState;
  private readonly parts: FenceParts;
  private readonly overtaken: FenceChange | undefined;
  private settled = false;
  done: Promise<void> | undefined;

  constructor(scope: string, before: FenceState | undefined, after: FenceState, parts: FenceParts) {
    this.scope = scope;
    this.before = before;
    this.after = after;
    this.parts = parts;
    this.overtaken = parts.pending.get(scope);
  }

  stage(batch: Map<string, string | undefined>, position: LogPosition): void {
    const { ledger } = this.parts;
    this.after.file = position.file;
    this.after.offset = position.offset;
    if (this.before !== undefined) ledger.dropLive(this.before, lengthOf(this.scope));
    ledger.addLive(position, lengthOf(this.scope));
    batch.set(fenceKey(this.scope), `${this.after.epoch} ${position.file} ${position.offset}`);
  }

  publish(): void {
    this.settled = true;
    if (this.parts.pending.get(this.scope) === this) this.parts.pending.delete(this.scope);
  }

  discard(): void {
    this.settled = true;
    if (this.parts.pending.get(this.scope) !== this) return;
    const { overtaken } = this;
    if (overtaken !== undefined && !overtaken.settled)
      this.parts.pending.set(this.scope, overtaken);
    else this.parts.pending.delete(this.scope);
  }
}
