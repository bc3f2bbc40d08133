/** Holds the virtual IP while this member has the lease, and listens on it. */
import {
  backoffMs,
  type Clock,
  type Logger,
  messageOf,
  pollAfter,
  type WorkObservers,
} from '#common';
import { isConnected } from '#membership/members/liveness/verdict';
import type { MemberContext, SharedListeners } from '#membership/members/member-interfaces';
import { AddressLease } from './address-lease.ts';
import type { InterfaceAddress } from './interface-address.ts';
import { StrandedClients } from './stranded-clients.ts';

export interface VirtualIpParts extends Pick<MemberContext, 'peers' | 'reports' | 'isServing'> {
  readonly context: {
    readonly clock: Clock;
    readonly log: Logger;
    readonly observers: WorkObservers;
  };
  readonly shared: Pick<MemberContext['shared'], 'get'>;
  readonly address: Pick<MemberContext['address'], 'listen'>;
}

export const virtualIpKey = 'virtual-ip';

const tickMs = 500;
const backoff = { firstMs: tickMs, maxMs: 10_000 };
/** Repeated, because a client that was cut off has missed the first announcement. */
const announceEveryMs = 1_000;
/** How many announcements of a new holder are followed by tickle ACKs, which can be lost. */
const ticklesMax = 10;
/** For the resets of open connections, which cannot be sent once the address is gone. */
const resetsMs = 50;

export class VirtualIp {
  /** Why this member cannot take the address. */
  problem: string | undefined;
  private readonly member: VirtualIpParts;
  private readonly open: (address: string) => InterfaceAddress;
  private readonly clock: Clock;
  private readonly lease: AddressLease;
  private readonly stranded: StrandedClients;
  private readonly running: Promise<void>;
  private onInterface: InterfaceAddress | undefined;
  private listeners: SharedListeners | undefined;
  private tickles = 0;
  private isSet = false;
  private isClosed = false;
  private announcedMs = Number.NEGATIVE_INFINITY;
  private wake: () => void = () => undefined;

  /** `open` fails with the reason why this member cannot hold the address. */
  constructor(member: VirtualIpParts, open: (address: string) => InterfaceAddress) {
    const { peers, reports, context } = member;
    const { clock } = context;
    this.member = member;
    this.open = open;
    this.clock = clock;
    const voted = () => this.lease.isCandidate && this.wake();
    this.lease = new AddressLease({ peers, reports, clock, voted });
    this.stranded = new StrandedClients(reports, () => this.listeners?.connections() ?? []);
    this.running = this.run();
  }

  get address(): string | undefined {
    const address = this.member.shared.get(virtualIpKey);
    return typeof address === 'string' ? address : undefined;
  }

  /** The virtual IP, if this member holds it and listens on it. */
  get held(): string | undefined {
    return this.isSet && this.listeners !== undefined ? this.onInterface?.address : undefined;
  }

  async close(): Promise<void> {
    const wasSet = this.isSet;
    this.isClosed = true;
    this.wake();
    await this.running;
    await this.withdraw();
    // The other members learn of the release with their next heartbeat.
    if (wasSet) await this.clock.sleep(tickMs);
  }

  private async run(): Promise<void> {
    const { log } = this.member.context;
    let retries = 0;
    while (!this.isClosed) {
      try {
        await this.step();
        this.problem = undefined;
        if (this.held !== undefined) retries = 0;
        await this.pause(tickMs);
      } catch (error) {
        this.problem = messageOf(error);
        log.warn({ err: error }, 'cannot hold the virtual IP');
        await this.withdraw().catch((err: unknown) => log.warn({ err }, 'the virtual IP expires'));
        await this.pause(backoffMs(retries++, backoff));
      }
    }
  }

  private async step(): Promise<void> {
    const { lease, member } = this;
    const target = this.address !== undefined && this.isEligible() ? this.address : undefined;
    if (target === undefined || this.onInterface?.address !== target) await this.withdraw();
    if (target === undefined) return;
    this.onInterface ??= this.open(target);
    lease.isCandidate = true;
    const seconds = lease.renew();
    if (seconds !== undefined) {
      this.onInterface.set(seconds);
      if (!this.isSet) member.context.log.info({ address: target }, 'took the virtual IP');
      this.isSet = true;
    }
    if (!lease.isHeld) return this.remove();
    // A bound socket stays valid while the address is elsewhere.
    this.listeners ??= await member.address.listen(target);
    if (!lease.isHeld || this.clock.monotonicMs() - this.announcedMs < announceEveryMs) return;
    this.announcedMs = this.clock.monotonicMs();
    this.onInterface.announce();
    if (this.tickles++ < ticklesMax) this.onInterface.send(this.stranded.tickleAcks(target));
  }

  private isEligible(): boolean {
    const { peers, isServing } = this.member;
    return isConnected(peers.verdict(), peers.self.name) && isServing();
  }

  private async withdraw(): Promise<void> {
    this.lease.isCandidate = false;
    this.stranded.rememberOwn();
    const { listeners } = this;
    this.listeners = undefined;
    listeners?.disconnect();
    if (this.isSet) await this.clock.sleep(resetsMs);
    // Together, because an address without listeners refuses all of a client's quick retries.
    listeners?.close();
    this.remove();
    this.onInterface = undefined;
    this.lease.release();
  }

  private remove(): void {
    if (!this.isSet) return;
    this.onInterface?.remove();
    this.isSet = false;
    this.tickles = 0;
    this.announcedMs = Number.NEGATIVE_INFINITY;
    this.member.context.log.info('gave up the virtual IP');
  }

  private async pause(ms: number): Promise<void> {
    if (this.isClosed) return;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    this.wake = wake;
    // Setting an address changes the record, which ends a slowed poll at once.
    const timer =
      this.address === undefined
        ? pollAfter(this.member.context, ms, wake)
        : this.clock.after(ms, wake);
    await promise;
    timer.cancel();
  }
}
