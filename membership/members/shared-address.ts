/**
 * `SharedAddress`: a value in the cluster record, which each member's certificates, client files
 * and control plane follow.
 */
import { Gate } from '#common';
import { type ControllerClient, controllerWaitMs } from './controller/controller-client.ts';
import type { MemberCore } from './member-core.ts';
import type {
  Leadership,
  SharedAddress,
  SharedListeners,
  SharedState,
} from './member-interfaces.ts';

export interface AddressParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  readonly leadership: Leadership;
  readonly shared: SharedState;
  readonly listen: SharedAddress['listen'];
  refreshCertificates(): Promise<unknown>;
  refreshClientFiles(): Promise<void>;
}

interface AddressCalls {
  apply(host: string | undefined): Promise<void>;
}

const key = 'shared-address';
/** A member outside the quorum learns of the change with a later heartbeat. */
const learnMsMax = 5_000;

export function findSharedAddress(shared: SharedState): string | undefined {
  const host = shared.get(key);
  return typeof host === 'string' ? host : undefined;
}

export class MemberAddress implements SharedAddress {
  private readonly parts: AddressParts;
  private readonly lock = new Gate({ name: 'shared address', inFlightMax: 1, waitingMax: 100 });
  private inCertificates: string | undefined;
  private inCatalog: string | undefined;

  constructor(parts: AddressParts) {
    this.parts = parts;
    parts.core.mesh.offer<AddressCalls>(key, { apply: (host) => this.apply(host) });
  }

  get(): string | undefined {
    return findSharedAddress(this.parts.shared);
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

  listen(host: string): Promise<SharedListeners> {
    return this.parts.listen(host);
  }

  /**
   * For a control plane that is starting. The control plane is restarted when the address changes.
   */
  takeForCatalog(): string | undefined {
    this.inCatalog = this.get();
    return this.inCatalog;
  }

  /** Brings this member up to date with the record. */
  follow(): Promise<void> {
    const { leadership, refreshCertificates, refreshClientFiles } = this.parts;
    return this.lock.within(async () => {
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
