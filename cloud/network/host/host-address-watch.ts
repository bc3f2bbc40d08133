/** Prepares the machine again when the subnet of `public` changes. A failure is shown in the status until a retry succeeds. */
import type { Model } from '../ovn/model.ts';
import { hostAddressOf } from '../resources/public-network.ts';

export interface HostAddressWatchParts {
  prepare(): Promise<void>;
  /** Undefined once it is done. */
  prepared(error: unknown): void;
}

export class HostAddressWatch {
  private readonly parts: HostAddressWatchParts;
  /** What was last prepared for. */
  private done: { readonly leg: string | undefined } | undefined;
  private running: Promise<void> | undefined;

  constructor(parts: HostAddressWatchParts) {
    this.parts = parts;
  }

  look(model: Pick<Model, 'network' | 'subnet'>): void {
    const leg = hostAddressOf(model.network.values(), model.subnet.values());
    // The machine was prepared before the model was read: its address is unknown here, so the first check prepares it again.
    if (this.running !== undefined || (this.done !== undefined && this.done.leg === leg)) return;
    this.running = this.prepare(leg).finally(() => {
      this.running = undefined;
    });
  }

  private async prepare(leg: string | undefined): Promise<void> {
    // After a failure even the previous address must be prepared again, because that clears the failure.
    this.done = undefined;
    try {
      await this.parts.prepare();
      this.done = { leg };
      this.parts.prepared(undefined);
    } catch (error) {
      this.parts.prepared(error);
    }
  }

  async close(): Promise<void> {
    await this.running;
  }
}
