/**
 * How a member reaches the controller. Each request first probes the controller, so a request that
 * has to wait has not been sent yet.
 */

import type { Duplex } from 'node:stream';
import { Failure, Forwarder, isFailure } from '#common';
import type { HttpRoute } from '#common/http/forwarding';
import { advice } from '../../advice/advice.ts';
import { stateIn } from '../liveness/verdict.ts';
import type { MemberCore } from '../member-core.ts';
import type { ControlPlaneProcess, Stage } from '../member-parts.ts';
import { removedText } from '../member-store.ts';
import type { RelayedSocket } from './relays.ts';

/** `leading` needs only the controller's data plane. */
export type Readiness = Stage | 'leading';
interface ProbeCalls {
  isReady(readiness: Readiness): Promise<boolean>;
}

export const controllerWaitMs = 45_000;
export class ControllerClient {
  private readonly core: MemberCore;
  private readonly probes = new Map<string, Promise<boolean>>();

  constructor(core: MemberCore, process: ControlPlaneProcess, isWorking: () => boolean) {
    this.core = core;
    const { mesh, record } = core;
    mesh.offer<ProbeCalls>('controller', {
      isReady: async (readiness) =>
        record.isLeading &&
        (readiness === 'leading' ? isWorking() : process.find(readiness) !== undefined),
    });
  }

  /** The controller's name. Fails `busy` if there is none within `waitMs`. */
  async find(readiness: Readiness, waitMs: number, hasLeft = () => false): Promise<string> {
    let ready: string | undefined;
    await this.core.waitUntil(async () => {
      if (this.core.entry === undefined)
        throw new Failure('conflict', 'member-removed', removedText);
      const { controller } = this.core.record.state.committed;
      if (await this.probe(controller, readiness)) ready = controller;
      return ready !== undefined || hasLeft();
    }, waitMs);
    if (ready !== undefined) return ready;
    throw new Failure('busy', 'services-starting', `The ${this.problem()}`);
  }

  async of<Calls extends object>(
    service: string,
    readiness: Readiness = 'leading',
    waitMs = controllerWaitMs,
  ): Promise<Calls> {
    return this.core.mesh.of<Calls>(await this.find(readiness, waitMs), service);
  }

  isUp(): Promise<boolean> {
    return this.probe(this.core.record.state.committed.controller, 'listening');
  }

  problem(): string {
    const { core } = this;
    const { controller } = core.record.state.committed;
    if (!core.hasQuorum())
      return `member ${core.mesh.self.name} cannot reach a quorum of members. Start the others, or check the network`;
    if (core.controller !== undefined)
      return `control plane on ${controller} is starting. Retry in a few seconds`;
    const state = stateIn(core.mesh.verdict(), controller);
    if (state === 'down')
      return `controller ${controller} is unreachable. If no member takes over within a minute, ${advice('take-over', {})}`;
    const what = core.mesh.isReachable(controller) ? 'is not leading' : 'is running, but cut off';
    return `controller ${controller} ${what}. If no member takes over within a minute, see \`pileus failover status\``;
  }

  connect(controller: string, name: RelayedSocket): Promise<Duplex> {
    return this.core.mesh.connect(controller, `controller-${name}`);
  }

  route(name: 'api' | 'dashboard', local: HttpRoute): HttpRoute {
    const { record, mesh } = this.core;
    const forwarders = new Map<string, Forwarder>();
    return {
      find: () => (record.isLeading ? local.find() : undefined),
      get: async (hasLeft) => {
        const controller = await this.find('listening', controllerWaitMs, hasLeft);
        if (controller === mesh.self.name) return local.get(hasLeft);
        return forwarders.getOrInsertComputed(
          controller,
          () => new Forwarder(() => this.connect(controller, name)),
        );
      },
    };
  }

  /** Concurrent requests share one probe. */
  private probe(controller: string, readiness: Readiness): Promise<boolean> {
    const key = `${controller} ${readiness}`;
    return this.probes.getOrInsertComputed(key, () =>
      this.core.mesh
        .of<ProbeCalls>(controller, 'controller')
        .isReady(readiness)
        .catch((error: unknown) => {
          if (isFailure(error, 'unreachable')) return false;
          throw error;
        })
        .finally(() => this.probes.delete(key)),
    );
  }
}
