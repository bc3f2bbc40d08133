/** The connection to one other member, for calls and heartbeats. It reconnects until closed. */
import type { Duplex } from 'node:stream';
import {
  type Clock,
  type Failure,
  type Logger,
  messageOf,
  onGrid,
  type Timer,
  untilRestingTick,
} from '#common';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import { releaseMismatch } from '../../version.ts';
import type { Member } from '../member.ts';
import type { Heartbeat } from './short-heartbeats.ts';
import { HeartbeatReader } from './short-heartbeats.ts';
import { memberUnreachable } from './transport.ts';

export interface PeerRoot {
  /** Absent in release 0.6, whose only heartbeat is the call. */
  readonly answersPings?: true;
  heartbeat(): Promise<Heartbeat>;
  call(service: string, method: string, args: readonly unknown[]): Promise<unknown>;
}

export interface PeerParts {
  readonly member: Member;
  readonly clock: Clock;
  readonly log: Logger;
  readonly timeoutMs: number;
  dial(): Promise<Duplex>;
  isResting(): boolean;
  onHeartbeat(heartbeat: Heartbeat, sentMs: number): void;
  changed(): void;
}

const heartbeatMs = 500;
/** A longer gap between two answers interrupts a steady connection. */
export const quietMsMax = 3 * heartbeatMs;

export class Peer {
  readonly member: Member;
  /** The latest answer, while the peer is reachable. */
  last: Heartbeat | undefined;
  /** When the peer became reachable or unreachable. */
  sinceUs: number;
  /** When the peer last answered a heartbeat, and since when it has done so without a gap. */
  answeredMs = Number.NEGATIVE_INFINITY;
  steadyMs = 0;
  /**
   * Set while the peer's release cannot run beside this member's release. The peer then counts as
   * unreachable.
   */
  mismatch: Failure | undefined;
  private readonly parts: PeerParts;
  private readonly sockets = new Set<Duplex>();
  private root: PeerRoot | undefined;
  private ask: (() => Promise<Heartbeat | undefined>) | undefined;
  private timer: Timer;
  /** Counted in ticks, so that a pause of this process does not look like the peer's death. */
  private silentMs = 0;
  private why = 'it has not answered yet';
  private isConnecting = false;
  private isHeartbeatPending = false;
  private isClosed = false;

  constructor(parts: PeerParts) {
    this.parts = parts;
    this.member = parts.member;
    this.sinceUs = parts.clock.nowUs();
    this.timer = parts.clock.after(0, () => this.tick(heartbeatMs));
  }

  connected(): PeerRoot {
    if (this.mismatch !== undefined)
      throw memberUnreachable(this.member.name, this.mismatch.message);
    if (this.root === undefined) throw memberUnreachable(this.member.name, this.why);
    return this.root;
  }

  /** The socket is destroyed when the member falls silent. */
  track(socket: Duplex): void {
    if (this.root === undefined) this.silentMs = 0;
    this.sockets.add(socket);
    socket.once('close', () => this.sockets.delete(socket));
    if (this.isClosed) socket.destroy();
  }

  /** Sends a heartbeat now. A failure shows as the end of the connection. */
  async sendHeartbeat(): Promise<void> {
    const { root, ask } = this;
    const sentMs = this.parts.clock.monotonicMs();
    const answer = await ask?.();
    if (answer === undefined || root !== this.root) return;
    this.mismatch = releaseMismatch(`Member ${this.member.name}`, answer.version);
    if (this.mismatch !== undefined) return;
    const nowMs = this.parts.clock.monotonicMs();
    if (nowMs - this.answeredMs > quietMsMax) this.steadyMs = nowMs;
    this.answeredMs = nowMs;
    this.note(answer.isMember ? answer : undefined);
    this.parts.onHeartbeat(answer, sentMs);
  }

  async connect(): Promise<void> {
    if (this.root !== undefined || this.isConnecting || this.isClosed) return;
    this.isConnecting = true;
    try {
      await this.link(await this.parts.dial());
    } catch (error) {
      this.parts.log.debug({ member: this.member.name }, messageOf(error));
    } finally {
      this.isConnecting = false;
    }
    await this.sendHeartbeat();
  }

  close(): void {
    this.isClosed = true;
    this.timer.cancel();
    for (const socket of this.sockets) socket.destroy();
  }

  private async link(socket: Duplex): Promise<void> {
    const { name } = this.member;
    const link = new RpcChannel(socket, {
      peer: `connection to member ${name}`,
      root: async () => undefined,
      onError: (err) => this.parts.log.warn({ err, member: name }, 'a call to a member failed'),
    });
    this.track(socket);
    socket.on('data', () => {
      this.silentMs = 0;
    });
    const root = await link.root<PeerRoot>();
    const reader = new HeartbeatReader();
    this.root = root;
    this.ask = root.answersPings
      ? async () => reader.read(await link.ping())
      : () => root.heartbeat().catch(() => undefined);
    this.why = 'the connection was closed';
    void link.ended.then(() => {
      this.root = undefined;
      this.ask = undefined;
      this.mismatch = undefined;
      this.note(undefined);
    });
  }

  private tick(passedMs: number): void {
    const { clock, timeoutMs, isResting } = this.parts;
    const isAnswering = this.last !== undefined && !this.isHeartbeatPending;
    // Silence counts from the last answer, so the longer pause does not extend the timeout.
    const restMs = isAnswering && isResting() ? untilRestingTick(clock) : undefined;
    this.timer = clock.after(restMs ?? onGrid(clock, heartbeatMs), () =>
      this.tick(restMs ?? heartbeatMs),
    );
    this.silentMs += passedMs;
    if (this.silentMs > timeoutMs) {
      this.why = 'it does not answer';
      for (const socket of this.sockets) socket.destroy();
    }
    if (this.root === undefined) void this.connect();
    if (this.isHeartbeatPending) return;
    this.isHeartbeatPending = true;
    void this.sendHeartbeat().finally(() => {
      this.isHeartbeatPending = false;
    });
  }

  private note(answer: Heartbeat | undefined): void {
    const hasChanged = (answer === undefined) !== (this.last === undefined);
    this.last = answer;
    if (!hasChanged || this.isClosed) return;
    const { clock, log, member } = this.parts;
    this.sinceUs = clock.nowUs();
    if (answer === undefined) log.warn({ member: member.name }, `lost a member: ${this.why}`);
    else log.info({ member: member.name }, 'a member is reachable');
    this.parts.changed();
  }
}
