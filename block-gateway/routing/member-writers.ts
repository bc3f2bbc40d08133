/** The policy for a member's NBD clients: write-back, read leases and forced reconnects. */
import { isFailure, type Timer } from '#common';
import type { Attachments } from '../volumes/attachments.ts';
import { volumeIdOf } from '../volumes/contents/content-row.ts';
import type { HeldVolume, NbdWriter } from '../volumes/holder/held-volume.ts';
import { readPatiently } from '../volumes/holder/patient-read.ts';
import type { WriterPolicy } from '../volumes/holder/router.ts';
import { mayBeRemote, type RouterParts } from '../volumes/holder/sole-router.ts';
import { isBusyOrUnreachable } from '../volumes/open-volumes.ts';
import { isMemberGuest, WriteBack } from './write-back.ts';

const reviewEveryMs = 10_000;

export class MemberWriters implements WriterPolicy {
  readonly isMember = true;
  private readonly parts: RouterParts;
  private readonly attachments: Attachments;
  private readonly volumes = new Map<HeldVolume, WriteBack>();
  private readonly reviewing = new Set<HeldVolume>();
  private timer: Timer | undefined;
  private isClosed = false;
  /** There is no other member that could take a volume over. */
  private isSoleMember = false;

  constructor(parts: RouterParts, attachments: Attachments) {
    this.parts = parts;
    this.attachments = attachments;
  }

  async admit(writer: NbdWriter): Promise<void> {
    writer.volume.ended.throwIfAborted();
    const state = this.add(writer);
    try {
      await state.update();
    } catch (error) {
      // After a transient error the client gets write-through until the next review.
      if (!isBusyOrUnreachable(error) || state.excludes(writer)) throw error;
    }
  }

  /**
   * Admits a client, with its unflushed writes, that connected before this machine became a member.
   */
  adopt(writer: NbdWriter): void {
    const { volume } = writer;
    if (volume.failed !== undefined) return;
    const state = this.add(writer);
    void this.inBackground(volume, () => state.update().then(() => volume.flush()));
  }

  /** The first other member ends the write-back of local clients, so their writes are flushed. */
  noteOthers(count: number): void {
    const wasSoleMember = this.isSoleMember;
    this.isSoleMember = count === 0;
    if (!wasSoleMember || this.isSoleMember) return;
    for (const volume of this.volumes.keys()) void this.inBackground(volume, () => volume.flush());
  }

  outlivesGateway(writer: NbdWriter): boolean {
    const { client } = writer;
    if (client.host !== undefined) return !this.isWriteBack(writer);
    if (mayBeRemote(client) || client.via !== undefined) return true;
    return !this.mayWriteBackLocally;
  }

  /** A client that may have lost writes gets errors instead. Such a guest prevents a takeover. */
  mayResend(writer: NbdWriter): boolean {
    return writer.client.host !== undefined || this.outlivesGateway(writer);
  }

  /** After a takeover this gateway's map is stale. */
  readsNeedLease(writer: NbdWriter): boolean {
    return !this.isWriteBack(writer);
  }

  mayReadNow(writer: NbdWriter): boolean {
    return !this.readsNeedLease(writer) || writer.volume.lease.holds();
  }

  read(writer: NbdWriter, read: () => Promise<void>): Promise<void> {
    return readPatiently({ writer, policy: this, clock: this.parts.context.clock }, read);
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  /** The socket's clients end with this machine, but outlive a gateway that loses its memory. */
  private get mayWriteBackLocally(): boolean {
    const { cluster, sharedSegments } = this.parts.context;
    return this.isSoleMember && sharedSegments.survivesCrash && !cluster.hasSeveralMachines();
  }

  private isWriteBack(writer: NbdWriter): boolean {
    return this.volumes.get(writer.volume)?.guest === writer;
  }

  private add(writer: NbdWriter): WriteBack {
    const { volume, gone } = writer;
    const state = this.volumes.get(volume) ?? this.watch(volume);
    state.writers.add(writer);
    gone.addEventListener('abort', () => {
      state.writers.delete(writer);
      void this.review(volume, state);
    });
    return state;
  }

  private watch(volume: HeldVolume): WriteBack {
    const state = new WriteBack(volume);
    this.volumes.set(volume, state);
    volume.ended.addEventListener('abort', () => {
      this.volumes.delete(volume);
      const resending = [...state.writers].filter((writer) => this.mayResend(writer));
      for (const writer of resending) writer.cut();
    });
    this.schedule();
    return state;
  }

  private schedule(): void {
    if (this.isClosed || this.volumes.size === 0) return;
    this.timer ??= this.parts.context.clock.after(reviewEveryMs, () => {
      this.timer = undefined;
      for (const [volume, state] of this.volumes) void this.review(volume, state);
      this.schedule();
    });
  }

  private async review(volume: HeldVolume, state: WriteBack): Promise<void> {
    if (this.isClosed || volume.failed !== undefined || this.reviewing.has(volume)) return;
    this.reviewing.add(volume);
    await this.inBackground(volume, async () => {
      await this.cutDetached(state);
      if (state.writers.size > 0) await this.parts.seats.review(volumeIdOf(volume.head));
      await state.update();
      await this.followGuest(volume, state);
    });
    this.reviewing.delete(volume);
  }

  /** This gateway may have been unreachable when an attachment was deleted. */
  private async cutDetached({ writers }: WriteBack): Promise<void> {
    for (const writer of [...writers]) {
      if (writer.credential === undefined) continue;
      const identity = `${volumeIdOf(writer.volume.head)}.${writer.credential}`;
      if ((await this.attachments.identified(identity)) === undefined) writer.cut();
    }
  }

  /** Disconnects a sole relayed guest, as after a live migration, so its volume follows it. */
  private async followGuest(volume: HeldVolume, { writers }: WriteBack): Promise<void> {
    const [guest] = writers;
    const isAlone = () => this.parts.held.clientsOf(volume.id) === 1;
    if (guest?.client.via === undefined || !isMemberGuest(guest) || !isAlone()) return;
    // Uploading first shortens the guest's pause.
    await volume.settle();
    if (isAlone()) guest.cut();
  }

  private async inBackground(volume: HeldVolume, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      if (error.kind === 'closed') return;
      const fields = { err: error, volumeId: volume.id };
      this.parts.context.log.warn(fields, "could not review a volume's NBD clients; retrying");
    }
  }
}
