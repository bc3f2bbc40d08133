/**
 * Fences abandoned iSCSI sessions (../nbd/DESIGN.md). A login with a new ISID may be a reconnection
 * or a further path, and only the older sessions can show which:
 *   1. A completed login puts the target's other sessions on probation, which holds their commands.
 *   2. A probation ends with the answer to a ping that was sent at or after that login.
 *   3. A session that answers no ping is closed, and its held commands are dropped.
 *   4. The new session waits only for older ones on probation that have writes inside tgtd.
 *
 * tgtd's own pings are off. They cannot be sent on demand, and after an answer tgtd 1.0.85 leaves
 * the responses that are queued behind it unsent until its next ping.
 */
import type { Clock, Timer } from '#common';
import {
  findPingTag,
  hasDataOut,
  isRead,
  opcode,
  opcodeOf,
  type Pdu,
  sizeOf,
  taskTagOf,
} from './pdu.ts';

export interface SessionLink {
  /** Passes a request to tgtd. */
  forward(request: Pdu): void;
  ping(tag: number): void;
  /** Disconnects the initiator, and calls `abandon`. */
  cut(reason: string): void;
}

/** A silent path ends before a multipath initiator gives it up, which takes 5 s or more. */
export const pingMs = 1_000;
export const pingsMissedMax = 3;
/** For all sessions together. A live initiator that exceeds it reconnects and resends. */
export const heldBytesMax = 128 * 1024 * 1024;
const heldOverheadBytes = 1024;
/** Far above the command window. An aborted write may never get its response. */
const writesMax = 4096;

export class SessionFence {
  readonly clock: Clock;
  /** By target name. */
  readonly sessions = new Map<string, Set<FencedSession>>();
  /** The targets that have been written to since they were connected to their volumes. */
  readonly written = new Set<string>();
  /** The targets whose last session has ended with a logout, and not in silence. */
  readonly loggedOut = new Set<string>();
  heldBytes = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Whether an initiator is connected. An abandoned session may still have commands in tgtd. */
  isInUse(target: string): boolean {
    return [...(this.sessions.get(target) ?? [])].some((session) => !session.isAbandoned);
  }
}

export class FencedSession {
  isAbandoned = false;
  private readonly fence: SessionFence;
  private readonly target: string;
  private readonly link: SessionLink;
  /** The target's sessions, including this one. */
  private readonly peers: Set<FencedSession>;
  private readonly awaited = new Set<FencedSession>();
  /** The task tags of the commands inside tgtd, other than reads. */
  private readonly writes = new Set<number>();
  /** The tag of the ping that began the probation. Tags increase. */
  private probation: number | undefined;
  private lastTag = 0;
  private hasLoggedOut = false;
  /** The tags of the periodic pings that have no answer yet. */
  private missed: number[] = [];
  private timer: Timer;
  private held: Pdu[] = [];
  private heldBytes = 0;

  /** Create it once tgtd has authenticated the login, so that strangers hold up nobody. */
  constructor(fence: SessionFence, target: string, link: SessionLink) {
    this.fence = fence;
    this.target = target;
    this.link = link;
    this.peers = fence.sessions.get(target) ?? new Set();
    for (const older of this.peers) {
      older.probation = older.ping();
      if (older.writes.size > 0) this.awaited.add(older);
    }
    fence.sessions.set(target, this.peers.add(this));
    fence.loggedOut.delete(target);
    this.timer = fence.clock.after(pingMs, () => this.checkAlive());
  }

  request(pdu: Pdu): void {
    const tag = findPingTag(pdu);
    if (tag !== undefined) this.noteAnswer(tag);
    else if (this.mustHold(pdu)) this.hold(pdu);
    else this.forward(pdu);
  }

  noteResponse(pdu: Pdu): void {
    if (opcodeOf(pdu) !== opcode.response) return;
    if (this.writes.delete(taskTagOf(pdu)) && this.writes.size === 0) this.releaseNewer();
  }

  /** The initiator is disconnected. */
  abandon(): void {
    this.isAbandoned = true;
    this.timer.cancel();
    this.takeHeld();
  }

  /** tgtd has closed the connection, which it does only after the session's last command. */
  close(): void {
    this.abandon();
    this.peers.delete(this);
    if (this.peers.size === 0) this.fence.sessions.delete(this.target);
    this.releaseNewer();
  }

  private get isBlocked(): boolean {
    return this.probation !== undefined || this.awaited.size > 0;
  }

  private mustHold(pdu: Pdu): boolean {
    if (!this.isBlocked) return false;
    const code = opcodeOf(pdu);
    return this.held.length > 0 || (code !== opcode.nopOut && code !== opcode.logout);
  }

  private hold(pdu: Pdu): void {
    const bytes = sizeOf(pdu.header) + heldOverheadBytes;
    this.held.push(pdu);
    this.heldBytes += bytes;
    this.fence.heldBytes += bytes;
    if (this.fence.heldBytes > heldBytesMax) this.link.cut('too many commands are held');
  }

  private takeHeld(): Pdu[] {
    const { held } = this;
    this.fence.heldBytes -= this.heldBytes;
    this.held = [];
    this.heldBytes = 0;
    return held;
  }

  private forward(pdu: Pdu): void {
    if (opcodeOf(pdu) === opcode.command && !isRead(pdu)) {
      this.writes.add(taskTagOf(pdu));
      if (hasDataOut(pdu)) this.fence.written.add(this.target);
    }
    if (opcodeOf(pdu) === opcode.logout) {
      this.hasLoggedOut = true;
      if ([...this.peers].every((peer) => peer.hasLoggedOut || peer.isAbandoned))
        this.fence.loggedOut.add(this.target);
    }
    this.link.forward(pdu);
    if (this.writes.size > writesMax) this.link.cut('too many commands have no response');
  }

  private ping(): number {
    this.link.ping(++this.lastTag);
    return this.lastTag;
  }

  private checkAlive(): void {
    this.timer = this.fence.clock.after(pingMs, () => this.checkAlive());
    if (this.missed.length < pingsMissedMax) this.missed.push(this.ping());
    else this.link.cut('it answers no ping');
  }

  private noteAnswer(tag: number): void {
    this.missed = this.missed.filter((one) => one > tag);
    if (this.probation === undefined || tag < this.probation) return;
    this.probation = undefined;
    this.resume();
    this.releaseNewer();
  }

  private releaseNewer(): void {
    for (const peer of this.peers) if (peer.awaited.delete(this)) peer.resume();
  }

  private resume(): void {
    if (!this.isBlocked) for (const pdu of this.takeHeld()) this.forward(pdu);
  }
}
