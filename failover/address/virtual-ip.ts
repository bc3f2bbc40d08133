/** Runs keepalived while this member can serve objects, and listens on the virtual IP. */
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { backoffMs, Failure, messageOf, unlessLate } from '#common';
import { findProgram, installAdvice } from '#common/system/distribution';
import { installPackages, mayInstall, packagesFor } from '#common/system/packages';
import type { MemberContext } from '#membership/members/member-interfaces';
import { Keepalived } from './keepalived.ts';
import { badAddress, planVrrp, type VrrpPlan } from './vrrp-plan.ts';

export type AddressMember = Pick<
  MemberContext,
  'context' | 'folder' | 'peers' | 'shared' | 'address' | 'isServing' | 'addStatus' | 'addCalls'
>;

export const virtualIpKey = 'virtual-ip';

const tickMs = 500;
const backoff = { firstMs: tickMs, maxMs: 30_000 };

export class VirtualIp {
  /** Why this member cannot take the address. */
  problem: string | undefined;
  private readonly member: AddressMember;
  private readonly closing = new AbortController();
  private readonly running: Promise<void>;
  private keepalived: Keepalived | undefined;
  private configuredHosts = '';
  private listeners: { readonly address: string; close(): void } | undefined;
  private wake: () => void = () => undefined;

  constructor(member: AddressMember) {
    this.member = member;
    this.running = this.run();
  }

  get address(): string | undefined {
    const address = this.member.shared.get(virtualIpKey);
    return typeof address === 'string' ? address : undefined;
  }

  /** The virtual IP, if this member holds it and listens on it. */
  get held(): string | undefined {
    return this.keepalived?.isMaster ? this.listeners?.address : undefined;
  }

  /** Installs keepalived, or fails with the reason why this member cannot hold the address. */
  async prepare(address: string): Promise<VrrpPlan> {
    const { self } = this.member.peers;
    const others = this.member.peers.list().filter(({ name }) => name !== self.name);
    const plan = planVrrp({
      address,
      member: self.name,
      source: await resolve(self.host),
      peers: await Promise.all(others.map(({ host }) => resolve(host))),
      interfaces: networkInterfaces(),
    });
    if (process.getuid?.() !== 0)
      throw badAddress(
        `Member ${self.name} does not run as root, which a virtual IP needs. Run it as root, or use a load balancer with --external`,
      );
    if (['keepalived', 'ip'].every((program) => findProgram(program) !== undefined)) return plan;
    if (!mayInstall()) {
      const message = `Member ${self.name} lacks keepalived; ${installAdvice('address')}`;
      throw new Failure('missing', 'packages-missing', message);
    }
    await installPackages(packagesFor.address, this.closing.signal);
    return plan;
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.wake();
    await this.running;
    await this.stopKeepalived();
    this.listeners?.close();
  }

  private async run(): Promise<void> {
    let retries = 0;
    while (!this.closing.signal.aborted) {
      try {
        if (await this.step()) [this.problem, retries] = [undefined, 0];
        await this.pause(tickMs);
      } catch (error) {
        this.problem = messageOf(error);
        this.member.context.log.warn({ err: error }, 'cannot take part in the virtual IP');
        await this.stopKeepalived();
        await this.pause(backoffMs(retries++, backoff));
      }
    }
  }

  /** Returns false just after keepalived was started or reloaded, when its health is unknown. */
  private async step(): Promise<boolean> {
    const { member, address } = this;
    const target = member.isServing() ? address : undefined;
    // Close the connections first: once the address has moved, no reset can reach a client.
    if (this.listeners?.address !== target) {
      this.listeners?.close();
      this.listeners = undefined;
    }
    if (this.keepalived?.address !== target) await this.stopKeepalived();
    if (target === undefined) return true;
    const hosts = member.peers
      .list()
      .map(({ host }) => host)
      .join();
    if (this.keepalived === undefined || hosts !== this.configuredHosts) {
      const plan = await this.prepare(target);
      this.configuredHosts = hosts;
      this.keepalived?.reload(plan);
      this.keepalived ??= new Keepalived(member.folder.path('run', 'vrrp'), plan, () =>
        this.wake(),
      );
      return false;
    }
    if (this.keepalived.hasExited) {
      const facts = { output: this.keepalived.output };
      const message = 'keepalived exited and will be restarted. log/pileus.log has its output';
      throw new Failure('unreachable', 'keepalived-exited', message, { facts });
    }
    this.keepalived.tick();
    if (this.keepalived.isMaster && this.listeners === undefined) {
      // A bound socket stays valid while the address is elsewhere.
      const listening = await member.address.listen(target);
      this.listeners = { address: target, close: () => listening.close() };
    }
    return true;
  }

  private async stopKeepalived(): Promise<void> {
    await this.keepalived?.stop();
    this.keepalived = undefined;
  }

  private async pause(ms: number): Promise<void> {
    if (this.closing.signal.aborted) return;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    this.wake = wake;
    await unlessLate(this.member.context.clock, ms, promise);
  }
}

const resolve = async (host: string): Promise<string> =>
  (await lookup(host, { family: 4 })).address;
