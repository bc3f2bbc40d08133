/** Prepares the machine again when the subnet of `public` changes, and reports failures. */
import type { Model } from '../ovn/model.ts';
import { hostAddressOf } from '../resources/public-network.ts';

export interface HostAddressWatchParts {
  prepare(): Promise<void>;
  /** `error` is undefined after a success. */
  prepared(error: unknown): void;
}

export class HostAddressWatch {
  private readonly parts: HostAddressWatchParts;
  /** The external address of the last successful preparation. */
  private done: { readonly address: string | undefined } | undefined;
  private running: Promise<void> | undefined;

  constructor(parts: HostAddressWatchParts) {
    this.parts = parts;
  }

  check(model: Pick<Model, 'network' | 'subnet'>): void {
    const address = hostAddressOf(model.network.values(), model.subnet.values());
    // The address of the initial preparation is unknown, so the first check prepares again.
    if (this.running !== undefined || (this.done !== undefined && this.done.address === address))
      return;
    this.running = this.prepare(address).finally(() => {
      this.running = undefined;
    });
  }

  private async prepare(address: string | undefined): Promise<void> {
    // Even the previous address must then be prepared again, which clears the failure.
    this.done = undefined;
    try {
      await this.parts.prepare();
      this.done = { address };
      this.parts.prepared(undefined);
    } catch (error) {
      this.parts.prepared(error);
    }
  }

  async close(): Promise<void> {
    await this.running;
  }
}
