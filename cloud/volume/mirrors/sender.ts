/**
 * The sending end of one volume's mirror, or of a group's. A round takes these steps:
 *
 *  1. Record a new pin as `next_pin`, then snapshot all volumes at one instant.
 *  2. Send what changed since `pin`, and commit.
 *  3. Record the new pin as `pin`, and delete the old one.
 *
 * Invariant: the receiver's last complete state is `pin` or `next_pin`. Both are kept until it has
 * answered, so after a forced failover the two regions always have a pin in common.
 */
import { findRow, updateRows } from '#cloud/state';
import { Failure } from '#common';
import type { MirrorRow } from '../tables.ts';
import type { Commit, MirrorResumePoint } from './mirror-link.ts';
import { pinPrefix, storedPins } from './mirror-rules.ts';
import { isSending, type MirrorStore, noTransfer } from './mirror-store.ts';
import { describeVolume } from './mirror-volume.ts';

/** A batch has up to 2 MiB. */
const batchesInFlightMax = 6;
/** Operations that leave the content and its pins in place. Any other makes a round wait. */
const harmlessKinds = ['volume.backup', 'volume.upload', 'volume.discard'];

export class Sender {
  /** The bytes that remain in the current transfer, by volume. */
  readonly pendingBytes = new Map<string, number>();
  private readonly store: MirrorStore;
  private readonly signal: AbortSignal;
  /** The volumes' content tags before their last pin, if all had one. */
  private settled: { readonly tags: string; readonly pin: string } | undefined;
  private sentBatches = 0;

  constructor(store: MirrorStore, signal: AbortSignal) {
    this.store = store;
    this.signal = signal;
  }

  /** The rows have one role and one peer. Returns whether any volume had changed. */
  async round(rows: readonly MirrorRow[]): Promise<boolean> {
    const { core, link } = this.store;
    const ids = rows.map(({ id }) => id);
    const isFinal = rows[0]?.role === 'demoting';
    this.sentBatches = 0;
    for (const [pin, unfinished] of Map.groupBy(await this.store.find(ids), (row) => row.next_pin))
      if (pin !== null) await this.resume(pin, unfinished);
    if (isFinal)
      await this.whileUnchanged(rows, () =>
        Promise.all(ids.map((id) => this.store.cutClients(id))),
      );
    const atUs = core.clock.nowUs();
    const contents = await Promise.all(ids.map((id) => link.engine.findContentTag(id)));
    const tags = contents.includes(undefined) ? undefined : contents.join(' ');
    const { settled } = this;
    const isIdle =
      settled !== undefined &&
      settled.tags === tags &&
      rows.every((row) => row.pin === settled.pin);
    const pin = isIdle ? settled.pin : await this.takePin(rows, atUs);
    this.settled = undefined;
    await this.send(rows, { ids, pin, atUs, isFinal });
    if (tags !== undefined) this.settled = { tags, pin };
    return this.sentBatches > 0;
  }

  private async resume(pin: string, rows: readonly MirrorRow[]): Promise<void> {
    const ids = rows.map(({ id }) => id);
    const stored = await Promise.all(ids.map((id) => storedPins(this.store.core, id)));
    // Otherwise step 1 was interrupted or content was replaced, and the next pin supersedes it.
    if (stored.every((pins) => pins.includes(pin)))
      await this.send(rows, { ids, pin, atUs: rows[0]?.next_at_us ?? 0, isFinal: false });
  }

  private takePin(rows: readonly MirrorRow[], atUs: number): Promise<string> {
    const { core } = this.store;
    const pin = pinPrefix + core.newId();
    return this.whileUnchanged(rows, async (current) => {
      await core.change(async (transaction) => {
        for (const row of current) {
          const volume = await findRow(transaction, 'volume', { id: row.id });
          if (
            volume?.operation_id !== null &&
            !harmlessKinds.includes(volume?.operation_kind ?? '')
          )
            throw new Failure(
              'busy',
              'mirror-waits',
              `The mirror waits for an operation on volume ${row.id}`,
            );
          await updateRows(
            transaction,
            'volume_mirror',
            { id: row.id },
            { next_pin: pin, next_at_us: atUs },
          );
        }
      });
      if (current.length > 1)
        await core.engine.snapshotTogether(new Map(current.map(({ id }) => [id, pin])));
      else for (const { id } of current) await core.engine.snapshot(id, { id: pin });
      return pin;
    });
  }

  private async send(rows: readonly MirrorRow[], commit: Commit): Promise<void> {
    const { store } = this;
    const { pin, atUs } = commit;
    const peer = store.link.peer(rows[0]?.peer ?? '', true);
    const offer = async (row: MirrorRow) => {
      const snapshots = await store.core.engine.listSnapshots(row.id);
      const resumePoint = await peer.begin(pin, {
        ...(await describeVolume(store.core, row.id)),
        sizeBytes: snapshots.find(({ id }) => id === pin)?.sizeBytes ?? 0,
        base: snapshots.find(({ id }) => id === row.pin)?.id,
        term: row.term,
        isOrigin: row.is_origin === 1,
      });
      return { row, resumePoint };
    };
    const current = await this.whileUnchanged(rows, async (found) => found);
    for (const { row, resumePoint } of await Promise.all(current.map(offer)))
      if (resumePoint.since !== pin) await this.transfer(row, pin, resumePoint);
    await peer.commit(commit);
    // The new primary turns these volumes into secondaries with its first round.
    if (commit.isFinal) return;
    await this.whileUnchanged(rows, async (found) => {
      await store.update(found, { ...noTransfer, pin, pin_at_us: atUs });
      for (const row of found) if (row.pin !== pin) await store.dropPins(row.id, [pin]);
    });
  }

  private async transfer(
    { id, peer: region }: MirrorRow,
    pin: string,
    resumePoint: MirrorResumePoint,
  ): Promise<void> {
    const { link } = this.store;
    const peer = link.peer(region, false);
    const inFlight: Promise<{ end: number; remainingBytes: number }>[] = [];
    let doneOffset = resumePoint.fromOffset;
    const acknowledge = async (count: number) => {
      for (const oldest of inFlight.splice(0, count)) {
        const { end, remainingBytes } = await oldest;
        doneOffset = end;
        this.pendingBytes.set(id, remainingBytes);
      }
    };
    for await (const { extents, data, ...progress } of link.engine.changes(id, {
      ...resumePoint,
      snapshot: pin,
    })) {
      this.signal.throwIfAborted();
      if (inFlight.length === 0) this.pendingBytes.set(id, progress.remainingBytes + data.length);
      if (inFlight.length === batchesInFlightMax) await acknowledge(1);
      const written = peer.write({ id, pin, doneOffset, extents, data }).then(() => progress);
      // Its failure is thrown when the batch is awaited.
      written.catch(() => undefined);
      inFlight.push(written);
      this.sentBatches++;
    }
    await acknowledge(inFlight.length);
  }

  /** Runs `work` under the volumes' locks, unless a failover has overtaken this round. */
  private whileUnchanged<T>(
    rows: readonly MirrorRow[],
    work: (current: MirrorRow[]) => Promise<T>,
  ): Promise<T> {
    const terms = new Map(rows.map(({ id, term }) => [id, term]));
    return this.store.locked([...terms.keys()], async (current) => {
      this.signal.throwIfAborted();
      if (
        current.length === rows.length &&
        current.every((row) => isSending(row) && row.term === terms.get(row.id))
      )
        return work(current);
      throw new Failure('conflict', 'mirror-overtaken', 'A failover has interrupted the transfer');
    });
  }
}
