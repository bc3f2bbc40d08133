/** The machines of one seed, in their environment. */
import type { HostPlan } from './blueprint.ts';
import { Environment } from './environment.ts';
import { Host } from './machine/host.ts';

export const dayMs = 86_400_000;

export class World extends Environment {
  readonly hosts: Host[] = [];

  get running(): Host[] {
    return this.hosts.filter(({ cloud }) => cloud !== undefined);
  }

  get present(): Host[] {
    return this.hosts.filter(({ isLost }) => !isLost);
  }

  addHost(plan: HostPlan): Host {
    const host = new Host(this, this.hosts.length + 1, plan);
    this.hosts.push(host);
    return host;
  }

  /**
   * Lets much time pass cheaply: all processes are paused meanwhile, at a moment without messages
   * in flight if there is one. Each timer that has become due then fires once.
   */
  async leap(ms: number): Promise<void> {
    for (let tries = 0; tries < 200 && this.network.inFlight > 0; tries++) await this.time.sleep(1);
    this.disturb(`${(ms / 3_600_000).toFixed(2)} hours pass`);
    const resumes = this.hosts.map(({ process }) => process?.pause());
    this.leaping = this.time.sleep(ms);
    await this.leaping;
    this.leaping = undefined;
    for (const resume of resumes) resume?.();
  }
}
