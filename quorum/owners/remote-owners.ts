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

export interface RemoteOwner {
  readonly replica: Replica;
  readonly service: RowOwnerService;
}

/** The owner did not answer, so the writer's further attempts go to the next primary. */
export type LostOutcome = AttemptOutcome & { readonly isOwnerLost?: true };

/** From this round trip on, the hop would delay every write by more than rare conflicts do. */
const distantMsMin = 10;
/** The writers that lost their replies with an owner have learned their outcomes by then. */
const takeoverUs = 10_000_000;

const unsent: LostOutcome = { outcome: 'refused', by: noVersion, isOwnerLost: true };
const unanswered: LostOutcome = { outcome: 'open', isOwnerLost: true };

export class RemoteOwners {
  private readonly core: Core;
  /** The probes in flight, by device. Each is false if it takes too long. */
  private readonly probes = new Map<number, Promise<boolean>>();
  /** The devices whose probe is late. */
  private readonly overdue = new Set<number>();

  constructor(core: Core) {
    this.core = core;
  }

  /** Undefined if this process is to run the attempt. */
  find({ hash }: RowKey, lost: readonly number[]): RemoteOwner | undefined {
    for (const replica of this.core.ownersOf(hash)) {
      if (replica.isDown) continue;
      if (!replica.isRemote) return undefined;
      const { rowOwner: service, device, distanceMs } = replica;
      const isUsable = distanceMs < distantMsMin && !this.overdue.has(device);
      if (service !== undefined && isUsable && !lost.includes(device)) return { replica, service };
    }
    return undefined;
  }

  /** Whether the row's first primary has just fallen silent, and may have left attempts open. */
  isTakenOver({ hash }: RowKey): boolean {
    const first = this.core.ownersOf(hash)[0];
    if (first?.isRemote !== true) return false;
    if (this.overdue.has(first.device)) return true;
    return first.isSilent && this.core.clock.nowUs() - first.contactSinceUs < takeoverUs;
  }

  /** Waits while the owner's machine answers probes, and at most for the call's timeout. */
  send({ replica, service }: RemoteOwner, attempt: RowAttempt): Promise<LostOutcome> {
    const { clock, settings } = this.core;
    const readers = isLent(attempt.body) ? new BodyReaders(attempt.body) : undefined;
    const call = service.writeRow(attempt);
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
        timer.cancel();
      };
      call.then(
        (outcome) => {
          end();
          resolve(outcome);
        },
        (error: unknown) => {
          end();
          // The replicas would give this process the same answer.
          if (isReply(error)) reject(error);
          else resolve(isFailure(error) && error.code === 'node-unreachable' ? unsent : unanswered);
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
