/**
 * Finds a row's owner among the other machines, and hands it an attempt.
 *
 * The owner is the machine of the row's first live primary. Machines may disagree about that, which
 * costs retries and nothing else. A process writes by itself if the owner is its own machine, or if
 * no near primary can own rows, as on storage nodes and in release 0.7.
 */
import { isFailure, isLent } from '#common';
import {
  type AttemptOutcome,
  noVersion,
  type RowAttempt,
  type RowKey,
  type RowOwnerService,
} from '#wire';
import type { Core } from '../core.ts';
import { isReply, type Replica } from '../replica.ts';
import { BodyReaders } from '../rows/body-readers.ts';
import { nameOf } from '../rows/row-key.ts';

export interface RemoteOwner {
  readonly replica: Replica;
  readonly service: RowOwnerService;
}

/** The owner did not finish the attempt, so further attempts go to the next primary. */
export type LostOutcome = AttemptOutcome & { readonly isOwnerLost?: true };

/** From this round trip on, the hop would delay every write by more than rare conflicts do. */
const distantMsMin = 10;
/** The writers that lost their replies with an owner have learned their outcomes by then. */
const takeoverUs = 10_000_000;
const contendedRows = { max: 1000, forMs: 10_000 };
/**
 * This limit is far below a connection's limits, since the owner's own calls need the same
 * connections.
 */
const hopsMax = 64;

const isDistant = ({ distanceMs }: Replica): boolean => distanceMs >= distantMsMin;

const unsent: LostOutcome = { outcome: 'refused', by: noVersion, isOwnerLost: true };
const unanswered: LostOutcome = { outcome: 'open', isOwnerLost: true };

export class RemoteOwners {
  private readonly core: Core;
  /** The probes in flight, by device. A probe resolves to false if it takes too long. */
  private readonly probes = new Map<number, Promise<boolean>>();
  /** The devices whose probe is late. */
  private readonly overdue = new Set<number>();
  /** The attempts in flight, by device. */
  private readonly hops = new Map<number, number>();
  /** Until when each of these rows goes to its owner however far away that is. */
  private readonly contended = new Map<string, number>();

  constructor(core: Core) {
    this.core = core;
  }

  /** Undefined if this process is to run the attempt. */
  find(key: RowKey, lost: readonly number[]): RemoteOwner | undefined {
    const replica = this.core
      .ownersOf(key.hash)
      .find((one) => !lost.includes(one.device) && this.mayOwn(one, key));
    const service = replica?.rowOwner;
    if (replica === undefined || service === undefined) return undefined;
    return (this.hops.get(replica.device) ?? 0) < hopsMax ? { replica, service } : undefined;
  }

  /** Whether a primary ahead of the owner has just fallen silent, and may have left attempts. */
  isTakenOver(key: RowKey): boolean {
    for (const replica of this.core.ownersOf(key.hash)) {
      if (this.mayOwn(replica, key)) return false;
      if (this.overdue.has(replica.device)) return true;
      if (replica.isSilent && this.core.clock.nowUs() - replica.contactSinceUs < takeoverUs)
        return true;
    }
    return false;
  }

  /** Notes that another writer has got in the way of an attempt. */
  noteRival(key: RowKey): void {
    if (!this.core.ownersOf(key.hash).some(isDistant)) return;
    if (this.contended.size >= contendedRows.max) this.contended.clear();
    this.contended.set(nameOf(key), this.core.clock.monotonicMs() + contendedRows.forMs);
  }

  private mayOwn(replica: Replica, key: RowKey): boolean {
    if (replica.isDown) return false;
    if (!replica.isRemote) return true;
    if (replica.rowOwner === undefined || this.overdue.has(replica.device)) return false;
    if (!isDistant(replica)) return true;
    return this.core.clock.monotonicMs() < (this.contended.get(nameOf(key)) ?? -Infinity);
  }

  /** Waits while the owner's machine answers probes, and at most for the call's timeout. */
  send({ replica, service }: RemoteOwner, attempt: RowAttempt): Promise<LostOutcome> {
    const { clock, settings } = this.core;
    const readers = isLent(attempt.body) ? new BodyReaders(attempt.body) : undefined;
    const count = (more: number) =>
      this.hops.set(replica.device, (this.hops.get(replica.device) ?? 0) + more);
    const call = service.writeRow(attempt);
    count(1);
    void readers?.track(call);
    readers?.end();
    return new Promise((resolve, reject) => {
      let isOver = false;
      const watch = () =>
        clock.after(settings.stragglerWaitMs / 10, async () => {
          if (!(await this.answers(replica, attempt.key))) resolve(unanswered);
          else if (!isOver) timer = watch();
        });
      let timer = watch();
      const end = () => {
        isOver = true;
        count(-1);
        timer.cancel();
      };
      call.then(
        (outcome) => {
          end();
          resolve(outcome);
        },
        (error: unknown) => {
          end();
          const code = isFailure(error) ? error.code : '';
          if (code === 'node-unreachable' || code === 'owner-busy') resolve(unsent);
          // The replicas would give this process the same answer. The owner's queues are its own.
          else if (isReply(error) && code !== 'too-many-waiting') reject(error);
          else resolve(unanswered);
        },
      );
    });
  }

  private answers(replica: Replica, key: RowKey): Promise<boolean> {
    const { device } = replica;
    return this.probes.getOrInsertComputed(device, () => {
      const { promise, resolve } = Promise.withResolvers<boolean>();
      const late = this.core.wheel.add(this.core.settings.stragglerWaitMs / 4, () => {
        this.overdue.add(device);
        resolve(false);
      });
      const end = (isAnswered: boolean) => {
        late.cancel();
        this.probes.delete(device);
        this.overdue.delete(device);
        resolve(isAnswered);
      };
      replica
        .call('row', 0, (service) => service.readRow(key, { body: false }))
        .then(
          () => end(true),
          (error: unknown) => end(isReply(error)),
        );
      return promise;
    });
  }
}
