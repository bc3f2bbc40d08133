/**
 * Applies a volume's holders to the writable connections of the gateway that has it open:
 *   1. Before a connection is served, the row is read, and every connection that has lost its hold
 *      is closed. A former holder therefore never writes after its successor's first request.
 *   2. A taker's connection has its hold already. A guest's connection claims the volume at once,
 *      and any other connection at its first write, which waits for the compare-and-set.
 *   3. The end of an export's or a guest's last writing connection is stored.
 * The steps of one volume run one at a time.
 */
import { Failure, isFailure, KeyedLocks, pollUntil, retry } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import { isBusyOrUnreachable } from '../open-volumes.ts';
import type { NbdWriter } from './held-volume.ts';
import {
  admitted,
  type Entrant,
  type Holding,
  holds,
  hostFence,
  rivalsOf,
  without,
} from './holding.ts';
import { changeHolding, readHolding } from './holding-row.ts';
import type { WriteRight } from './sessions.ts';

/**
 * `closed` is a DISC. `interrupted` means that the gateway ended the connection, and the client may
 * not notice.
 */
export type ConnectionEnd = 'closed' | 'interrupted' | 'broken';

export interface SeatRequest extends Pick<NbdWriter, 'client' | 'gone' | 'cut'> {
  readonly volume: string;
  readonly attachment: string;
  /** The generation of a taker's secret. */
  readonly generation: number | undefined;
  readonly isShared: boolean;
  /** Whether the connection's credentials are still valid. */
  isGranted(): Promise<boolean>;
  /**
   * A later connection of the same attachment has written, so the end of this connection changes no
   * hold.
   */
  isReplaced(): boolean;
  howItEnded(): Promise<ConnectionEnd>;
}

interface Seat extends SeatRequest {
  isHeld: boolean;
  isFenced: boolean;
}

/** A live migration's source closes the volume only after its destination has begun to write. */
const handOver = { everyMs: 100, limitMs: 5_000 };

/**
 * Undefined where one client has several addresses: an iSCSI initiator, whose target is a local
 * client, and a client on this machine, which has the shared address only while this member has it.
 */
function hostFenceOf({ attachment, generation, isShared, client }: Seat): string | undefined {
  const isPlain = generation === undefined && client.host === undefined && !isShared;
  if (!isPlain || client.local || !client.remote || client.address === undefined) return undefined;
  return hostFence(attachment, client.address);
}

const isFenced = ({ fenced }: Holding, seat: Seat): boolean =>
  fenced.some((one) => one === seat.attachment || one === hostFenceOf(seat));

export class Seats {
  private readonly context: EngineContext;
  private readonly seats = new Map<string, Set<Seat>>();
  private readonly locks = new KeyedLocks();

  constructor(context: EngineContext) {
    this.context = context;
  }

  async join(request: SeatRequest): Promise<WriteRight> {
    const { volume, gone } = request;
    const seat: Seat = { ...request, isHeld: false, isFenced: false };
    this.seats.set(volume, (this.seats.get(volume) ?? new Set()).add(seat));
    gone.addEventListener('abort', () => this.leave(seat));
    if (request.client.host === undefined) await this.review(volume, seat);
    else await this.attempt(seat);
    let claim: Promise<void> | undefined;
    return {
      isHeld: () => seat.isHeld,
      isFenced: () => seat.isFenced,
      // A refusal is final for the connection, whose client has missed another client's writes.
      acquire: () => (claim ??= this.claim(seat)),
    };
  }

  review(volume: string, joining?: Seat): Promise<void> {
    return this.locks.within(volume, async () => {
      const holding = await readHolding(this.context.tables, volume);
      if (joining?.generation !== undefined)
        joining.isHeld = holds(holding, joining.attachment, joining.generation);
      this.enforce(volume, holding);
    });
  }

  /** Resolves when the changes that this gateway has begun are stored. */
  async settled(volumes: readonly string[]): Promise<void> {
    await Promise.all(volumes.map((volume) => this.locks.within(volume, async () => {})));
  }

  private async claim(seat: Seat): Promise<void> {
    const { clock, settings, log } = this.context;
    const { volume: volumeId, attachment, gone } = seat;
    const patiently = { clock, firstMs: 20, maxMs: settings.retryMsMax, attemptsMax: Infinity };
    let blocker: Entrant | undefined;
    await pollUntil({ ...handOver, clock }, async () => {
      if (seat.isHeld || seat.isFenced || seat.generation !== undefined) return true;
      const policy = { ...patiently, isRetryable: isBusyOrUnreachable, signal: gone };
      blocker = await retry(policy, () => this.attempt(seat));
      return blocker?.kind !== 'export' || !this.isConnected(volumeId, blocker.attachment);
    });
    gone.throwIfAborted();
    if (seat.isHeld) return;
    const cause = blocker
      ? `the volume is held by ${blocker.attachment || 'the local socket'}. When that client has stopped`
      : 'its export or its host has lost the volume. Stop the refused client, and before you start it again';
    const message = `Refused the writes of an NBD client, because ${cause}, run: pileus volume release ${volumeId}`;
    log.warn({ volumeId, attachment }, message);
    throw new Failure('denied', 'other-writer', message, { facts: { volumeId } });
  }

  /** Returns the holder that is in the way. */
  private attempt(seat: Seat): Promise<Entrant | undefined> {
    const { tables, clock, gateway } = this.context;
    const { volume, attachment, isShared, client } = seat;
    const kind = client.host === undefined ? 'export' : 'server';
    const host = client.host ?? client.address?.replace(/^::ffff:/, '') ?? '';
    const sinceUs = Math.floor(clock.nowUs());
    const origin = hostFenceOf(seat) !== undefined && { isRemote: true };
    const entrant = { attachment, kind, host, ...origin, sinceUs, isShared, gateway } as const;
    return this.locks.within(volume, async () => {
      seat.gone.throwIfAborted();
      let blocker: Entrant | undefined;
      const holding = await changeHolding(tables, volume, (present) => {
        const rivals = rivalsOf(present, entrant);
        if (kind === 'server') return admitted(present, entrant, rivals);
        blocker =
          present.holders.find((one) => one.attachment === attachment && one.kind === 'taken') ??
          rivals.find((one) => !one.hasHungUp || this.isConnected(volume, one.attachment));
        const isRefused = blocker !== undefined || isFenced(present, seat);
        return isRefused ? present : admitted(present, entrant, rivals);
      });
      const isAdmitted =
        blocker === undefined && !isFenced(holding, seat) && holds(holding, attachment, undefined);
      // A deletion of the attachment may have missed this hold.
      if (isAdmitted && kind === 'export' && !(await seat.isGranted())) {
        await changeHolding(tables, volume, (present) => without(present, attachment));
        seat.cut();
      } else seat.isHeld = isAdmitted;
      this.enforce(volume, holding);
      return blocker;
    });
  }

  private enforce(volume: string, holding: Holding): void {
    for (const seat of [...(this.seats.get(volume) ?? [])]) {
      seat.isFenced ||= seat.client.host === undefined && isFenced(holding, seat);
      if (seat.isHeld && !holds(holding, seat.attachment, seat.generation)) seat.cut();
    }
  }

  private leave(seat: Seat): void {
    const { volume } = seat;
    this.seats.get(volume)?.delete(seat);
    if (this.seats.get(volume)?.size === 0) this.seats.delete(volume);
    if (seat.generation !== undefined) return;
    this.locks
      .within(volume, () => this.storeEnd(seat))
      .catch((err: unknown) => {
        if (!isFailure(err) || err.kind === 'bug') throw err;
        const message = `Could not store that a client has left the volume. If it is in the way, run: pileus volume release ${volume}`;
        this.context.log.warn({ err, volumeId: volume }, message);
      });
  }

  private async storeEnd(seat: Seat): Promise<void> {
    const { tables, gateway } = this.context;
    const { volume, attachment, client } = seat;
    const how = await seat.howItEnded();
    const isWriting = (one: Seat) => one.isHeld && !one.isReplaced();
    // The source of a live migration has closed the volume, so the guest may return to that host.
    // The seat does not know of a fence that was stored after it left.
    if (how === 'closed' && seat.isHeld && hostFenceOf(seat) !== undefined)
      await changeHolding(tables, volume, (present) => ({
        ...present,
        fenced: present.fenced.filter((one) => one !== hostFenceOf(seat)),
      }));
    if (how === 'interrupted' || !isWriting(seat)) return;
    if (this.seatsOf(volume, attachment).some(isWriting)) return;
    // Only on these sockets does the end of the stream prove that the client has ended.
    const isOver =
      how === 'closed' || client.host !== undefined || (client.local && !client.remote);
    await changeHolding(tables, volume, (present) => ({
      ...present,
      holders: present.holders.flatMap((one) => {
        if (one.attachment !== attachment || one.gateway !== gateway) return one;
        return isOver ? [] : { ...one, hasHungUp: true };
      }),
    }));
  }

  private isConnected(volume: string, attachment: string): boolean {
    return this.seatsOf(volume, attachment).some((one) => !one.isReplaced());
  }

  private seatsOf(volume: string, attachment: string): Seat[] {
    return [...(this.seats.get(volume) ?? [])].filter((one) => one.attachment === attachment);
  }
}
