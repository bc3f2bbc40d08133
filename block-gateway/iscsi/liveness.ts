/**
 * Fences an abandoned session. A login with a new ISID may be a reconnection or a further path, and
 * only the target's older sessions can show which:
 *   1. A login challenges those sessions with a ping, and they start no command until they have
 *      answered it.
 *   2. A session that answers no ping is closed, and its waiting commands are dropped.
 *   3. The new session starts no command before the changes that had started at its login are done.
 */
import type { Clock, Timer } from '#common';
import type { Connection } from './connection.ts';
import { field, newHeader, opcode, protocolFailure, reservedTag } from './pdu.ts';
import { lun } from './scsi/command.ts';

/** A silent path ends before a multipath initiator gives it up, which takes 5 s or more. */
export const pingMs = 1_000;
export const pingsMissedMax = 3;

export class Liveness {
  private readonly connection: Connection;
  private readonly clock: Clock;
  private earlierChanges: Promise<void> | undefined;
  /** A probation ends with the answer to the ping `tag`, or to a later ping. Tags increase. */
  private probation: (PromiseWithResolvers<void> & { readonly tag: number }) | undefined;
  private lastTag = 0;
  /** The tags of the periodic pings that have no answer yet. */
  private missed: number[] = [];
  private timer: Timer;

  constructor(connection: Connection, clock: Clock, earlierChanges: Promise<unknown>) {
    this.connection = connection;
    this.clock = clock;
    this.earlierChanges = earlierChanges.then(() => (this.earlierChanges = undefined));
    this.timer = clock.after(pingMs, () => this.check());
    connection.ended.addEventListener('abort', () => {
      this.timer.cancel();
      this.endProbation();
    });
  }

  /** Set while no command may start. Check it again after waiting. */
  get hindrance(): Promise<void> | undefined {
    return this.earlierChanges ?? this.probation?.promise;
  }

  challenge(): void {
    this.probation = { ...(this.probation ?? Promise.withResolvers()), tag: this.ping() };
  }

  noteAnswer(tag: number): void {
    if (tag > this.lastTag) return;
    this.missed = this.missed.filter((one) => one > tag);
    if (tag >= (this.probation?.tag ?? 0)) this.endProbation();
  }

  private endProbation(): void {
    this.probation?.resolve();
    this.probation = undefined;
  }

  private check(): void {
    this.timer = this.clock.after(pingMs, () => this.check());
    if (this.missed.length < pingsMissedMax) this.missed.push(this.ping());
    else this.connection.fail(protocolFailure('answers no ping'));
  }

  private ping(): number {
    const header = newHeader(opcode.nopIn, reservedTag);
    header.writeUInt16BE(lun, field.lun);
    header.writeUInt32BE(++this.lastTag, field.transferTag);
    this.connection.send(header);
    return this.lastTag;
  }
}
