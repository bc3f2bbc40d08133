/**
 * The sending end of one volume's mirror, or of a group's. A round takes these steps:
 *
 *  1. Record a new pin as `next_pin`, then snapshot all volumes at one instant.
 *  2. Send what changed since `pin`, and commit.
 *  3. Record the new pin as `pin`, and delete the old pin.
 *
 * Invariant: the receiver's last complete state is `pin` or `next_pin`. Both are kept until the
 * receiver has answered, so after a forced failover the two regions always have a pin in common.
 * Only a rollback of a region or a replaced content leaves no common pin; step 2 then sends the
 * chunks whose digests differ.
 */

import { Failure } from '#common';
import { findRow } from '#core/state';
import type { MirrorRow } from '../tables.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { compareWindow, endOfVolume } from './content-digests.ts';
import { reportLostWrites } from './divergence.ts';
import { covers, newPin, orderOf } from './lineage.ts';
import type { Commit, MirrorResumePoint, ReadBatch } from './mirror-link.ts';
import { isSending, noTransfer } from './mirror-roles.ts';
import { isMirrorPin, storedPins } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';
import { describeVolume } from './mirror-volume.ts';
import { stepDown } from './step-down.ts';

interface Offer {
  readonly row: MirrorRow;
  readonly resumePoint: MirrorResumePoint;
  /** The receiver does not have the pin that it confirmed. */
  readonly lacksBase: boolean;
  /** The receiver's pin, if this volume does not descend from it. */
  readonly forkedPin: string | undefined;
}

const overtaken = (): Failure =>
  new Failure('conflict', 'mirror-overtaken', 'A change of roles has interrupted the transfer');

/** A batch has up to 2 MiB. */
const batchesInFlightMax = 6;
/**
 * Operations that leave the content and its pins in place. Any other operation makes a round wait.
 */
const harmlessKinds = ['volume.backup', 'volume.upload', 'volume.discard'];

export class Sender {
  /** The bytes that remain in the current transfer, by volume. */
  readonly pendingBytes = new Map<string, number>();
  /** Chunks that the next round sends although they have not changed, by volume. */
  readonly repairs = new Map<string, readonly number[]>();
  private readonly store: MirrorStore;
  private readonly signal: AbortSignal;
  /** The volumes' content tags before their last pin, if every volume had a tag. */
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
      this.repairs.size === 0 &&
      settled !== undefined &&
      settled.tags === tags &&
      rows.every((row) => row.pin === settled.pin);
    const pin = isIdle ? settled.pin : await this.takePin(rows, atUs);
    this.settled = undefined;
    await this.send(rows, { ids, pin, atUs, isFinal });
    this.repairs.clear();
    if (tags !== undefined) this.settled = { tags, pin };
    return this.sentBatches > 0;
  }

  private async resume(pin: string, rows: readonly MirrorRow[]): Promise<void> {
    const ids = rows.map(({ id }) => id);
    const stored = await Promise.all(ids.map((id) => storedPins(this.store.core, id)));
    // Otherwise step 1 was interrupted or content was replaced, and the next pin supersedes this
    // pin.
    if (stored.every((pins) => pins.includes(pin)))
      await this.send(rows, { ids, pin, atUs: rows[0]?.next_at_us ?? 0, isFinal: false });
  }

  private takePin(rows: readonly MirrorRow[], atUs: number): Promise<string> {
    const { core } = this.store;
    return this.whileUnchanged(rows, async (current) => {
      const pin = newPin(
        core,
        current.flatMap((row) => [row.pin, row.next_pin]),
      );
      await this.store.change(async (transaction, save) => {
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
          await save({ ...row, next_pin: pin, next_at_us: atUs }, { keepsStatus: true });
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
    const offers = await this.offerAll(rows, pin);
    for (const offer of offers) await this.noteLoss(offer);
    for (const { row, resumePoint } of offers)
      if (resumePoint.since !== pin) await this.transfer(row, pin, resumePoint);
    await store.link.peer(rows[0]?.peer ?? '', true).commit(commit);
    // The new primary turns these volumes into secondaries with its first round.
    if (commit.isFinal) return;
    await this.whileUnchanged(rows, async (found) => {
      for (const { id } of found) store.faults.drop(id, ['base', 'updates', 'link']);
      await store.update(found, { ...noTransfer, pin, pin_at_us: atUs, replaces: null });
      for (const row of found) if (row.pin !== pin) await store.dropPins(row.id, [pin]);
    });
  }

  private async offerAll(rows: readonly MirrorRow[], pin: string): Promise<Offer[]> {
    const current = await this.whileUnchanged(rows, async (found) => found);
    const offers = await Promise.all(current.map((row) => this.offer(row, pin, false)));
    const ahead = offers.filter(({ resumePoint }) => resumePoint.isAhead).map(({ row }) => row.id);
    if (ahead.length === 0) return offers;
    const hasSteppedDown = await this.whileUnchanged(rows, (group) =>
      stepDown(this.store, { group, behind: group.filter(({ id }) => ahead.includes(id)) }),
    );
    if (hasSteppedDown) throw overtaken();
    return Promise.all(current.map((row) => this.offer(row, pin, true)));
  }

  private async offer(row: MirrorRow, pin: string, overwrites: boolean): Promise<Offer> {
    const { core, link } = this.store;
    const snapshots = await core.engine.listSnapshots(row.id);
    const pins = snapshots.map(({ id }) => id).filter(isMirrorPin);
    const base = pins.find((id) => id === row.pin);
    const lineage = { pins, confirmed: row.pin, forkOrder: row.fork_order };
    const resumePoint = await link.peer(row.peer, true).begin(pin, {
      ...(await describeVolume(core.db, row.id)),
      sizeBytes: snapshots.find(({ id }) => id === pin)?.sizeBytes ?? 0,
      base,
      term: row.term,
      isOrigin: row.is_origin === 1,
      lineage,
      overwrites,
    });
    const { since, compareWith } = resumePoint;
    const forkedPin = compareWith && !covers(lineage, compareWith) ? compareWith : undefined;
    return { row, resumePoint, lacksBase: base !== undefined && since === undefined, forkedPin };
  }

  /** Records and reports what either region has lost in a rollback. */
  private async noteLoss({ row, resumePoint, lacksBase, forkedPin }: Offer): Promise<void> {
    const { store } = this;
    const { core } = store;
    const { id, peer } = row;
    const fork_order = orderOf(forkedPin ?? null);
    if (fork_order > row.fork_order)
      await this.whileUnchanged([row], (found) => store.update(found, { fork_order }));
    const { lostWrites: snapshot } = resumePoint;
    if (snapshot === undefined && !lacksBase) return;
    const volume = await requireVolumeRow(core, id);
    if (snapshot !== undefined) {
      const lost = { volume, snapshot, primary: (await store.link.view()).self, secondary: peer };
      await core.change((transaction) => reportLostWrites(core, transaction, lost));
    }
    if (!lacksBase) return;
    const text = `The mirror of volume ${id} in region ${peer} is not in the state that it had confirmed. It is being refilled`;
    await this.whileUnchanged([row], async (found) => {
      await store.faults.set(id, 'base', text);
      await store.update(found, { pin_at_us: volume.created_at_us });
    });
  }

  private async *batches(
    row: MirrorRow,
    pin: string,
    { since, fromOffset, compareWith }: MirrorResumePoint,
  ): AsyncIterable<ReadBatch> {
    const { link } = this.store;
    if (compareWith === undefined)
      yield* link.engine.changes(row.id, { snapshot: pin, since, fromOffset });
    else
      for (let offset = fromOffset; offset < endOfVolume;) {
        const window = { ownPin: pin, peerPin: compareWith, offset };
        const { end, chunks } = await compareWindow(link, row, window);
        // A transfer can resume only at the start of a window.
        if (chunks.length > 0)
          for await (const batch of link.engine.chunks(row.id, pin, chunks))
            yield { ...batch, end: offset };
        offset = end;
        if (end < endOfVolume) yield { extents: [], data: Buffer.alloc(0), end, remainingBytes: 0 };
      }
    const repairs = this.repairs.get(row.id);
    if (repairs === undefined) return;
    for await (const batch of link.engine.chunks(row.id, pin, repairs)) yield { ...batch, end: 0 };
  }

  private async transfer(
    row: MirrorRow,
    pin: string,
    resumePoint: MirrorResumePoint,
  ): Promise<void> {
    const { id } = row;
    const peer = this.store.link.peer(row.peer, false);
    const inFlight: Promise<{ end: number; remainingBytes: number }>[] = [];
    let doneOffset = resumePoint.fromOffset;
    const acknowledge = async (count: number) => {
      for (const oldest of inFlight.splice(0, count)) {
        const { end, remainingBytes } = await oldest;
        doneOffset = end;
        this.pendingBytes.set(id, remainingBytes);
      }
    };
    for await (const { extents, data, ...progress } of this.batches(row, pin, resumePoint)) {
      this.signal.throwIfAborted();
      if (inFlight.length === 0) this.pendingBytes.set(id, progress.remainingBytes + data.length);
      if (inFlight.length === batchesInFlightMax) await acknowledge(1);
      const written = peer.write({ id, pin, doneOffset, extents, data }).then(() => progress);
      // The write's failure is thrown when the batch is awaited.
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
      throw overtaken();
    });
  }
}
