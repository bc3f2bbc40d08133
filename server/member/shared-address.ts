/** `SharedAddress`: a value in the cluster record, which each member's certificates, client files and control plane follow. */
import { acceptAlsoAt, Gate, Undo } from '#common';
import {
  type ControllerClient,
  controllerWaitMs,
} from '#membership/members/controller/controller-client';
import type { MemberCore } from '#membership/members/member-core';
import type { Leadership, SharedAddress, SharedState } from '#membership/members/member-interfaces';
import { addressOf, isWildcard, type Place, type Service } from '#membership/ports';
import type { RoleContext } from '../process/context.ts';
import type { ObjectWorkerCalls } from '../workers/worker-calls.ts';
import { workerServices } from '../workers/worker-listeners.ts';

export interface AddressParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  readonly leadership: Leadership;
  readonly shared: SharedState;
  readonly place: Place;
  readonly workers: RoleContext['workers'];
  refreshCertificates(): Promise<unknown>;
  refreshClientFiles(): Promise<void>;
}

interface AddressCalls {
  apply(host: string | undefined): Promise<void>;
}

const key = 'shared-address';
const publicServices: readonly Service[] = ['swift', 's3', 'identity', 'dashboard', 'nbd', 'admin'];
/** A member outside the quorum learns of the change with a later heartbeat. */
const learnMsMax = 5_000;

export class MemberAddress implements SharedAddress {
  private readonly parts: AddressParts;
  private readonly turns = new Gate({ name: 'shared address', inFlightMax: 1, waitingMax: 100 });
  private inCertificates: string | undefined;
  private inCatalog: string | undefined;

  constructor(parts: AddressParts) {
    this.parts = parts;
    parts.core.mesh.offer<AddressCalls>(key, { apply: (host) => this.apply(host) });
  }

  get(): string | undefined {
    const host = this.parts.shared.get(key);
    return typeof host === 'string' ? host : undefined;
  }

  async set(host: string | undefined): Promise<void> {
    const { core, controller, shared } = this.parts;
    await shared.set(key, host);
    // A control plane that is still starting may have read the old address.
    await controller.find('listening', controllerWaitMs);
    const others = core.mesh.gather(key, (peer: AddressCalls) => peer.apply(host));
    await Promise.all([this.apply(host), others]);
    await controller.find('listening', controllerWaitMs);
  }

  async listen(host: string): Promise<{ close(): void }> {
    const { place, workers } = this.parts;
    const opened = new Undo();
    if (isWildcard(place.host)) return { close: () => {} };
    try {
      for (const service of publicServices) {
        const isShared = workers !== undefined && workerServices.some((one) => one === service);
        opened.add(await acceptAlsoAt({ ...addressOf(place, service), isShared }, host));
      }
      opened.add(async () => {
        await workers?.each((worker: ObjectWorkerCalls) => worker.removeAddress(host));
      });
      await workers?.each((worker: ObjectWorkerCalls) => worker.addAddress(host));
    } catch (error) {
      await opened.run();
      throw error;
    }
    return { close: () => void opened.run() };
  }

  /** For a control plane that is starting. It is restarted when the address changes. */
  takeForCatalog(): string | undefined {
    this.inCatalog = this.get();
    return this.inCatalog;
  }

  /** Brings this member up to date with the record. */
  follow(): Promise<void> {
    const { leadership, refreshCertificates, refreshClientFiles } = this.parts;
    return this.turns.within(async () => {
      const host = this.get();
      if (host !== this.inCertificates) await refreshCertificates();
      this.inCertificates = host;
      if (leadership.controlPlane().isListening && host !== this.inCatalog)
        await leadership.whileStopped(async () => undefined);
      await refreshClientFiles();
    });
  }

  private async apply(host: string | undefined): Promise<void> {
    await this.parts.core.waitUntil(() => this.get() === host, learnMsMax);
    await this.follow();
  }
}
