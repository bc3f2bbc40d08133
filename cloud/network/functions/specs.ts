/** The specs of functions with their secrets, which exist only in memory. */

import { Failure, messageOf } from '#common';
import { passGate } from '#common/outgoing-gate';
import type { NetworkCore } from '../core.ts';
import type { NetworkFunction } from './interface.ts';

interface Resolution {
  readonly version: number;
  resolved?: { readonly spec: unknown };
  failed?: { readonly reason: string; retryAtMs: number };
}

const retryMs = 5_000;
/** An assignment must fit into one frame of a call. */
const specBytesMax = 8 * 1024 * 1024;

export class Specs {
  private readonly core: NetworkCore;
  private readonly resolved: () => void;
  private readonly held = new Map<string, Resolution>();

  constructor(core: NetworkCore, resolved: () => void) {
    this.core = core;
    this.resolved = resolved;
  }

  /** Starts resolving if needed, so that one slow secret delays no other function. */
  find(stored: NetworkFunction): Resolution['resolved'] {
    if (!this.core.functions.hooks.has(stored.kind)) return undefined;
    const held = this.held.get(stored.id);
    if (held === undefined || held.version < stored.version)
      void this.resolve(stored, { version: stored.version });
    if (held?.version !== stored.version) return undefined;
    if (held.failed !== undefined && held.failed.retryAtMs < this.core.clock.monotonicMs()) {
      held.failed.retryAtMs = Number.POSITIVE_INFINITY;
      void this.resolve(stored, held);
    }
    return held.resolved;
  }

  errorOf({ id, version }: NetworkFunction): string | undefined {
    const held = this.held.get(id);
    return held?.version === version && !held.resolved ? held.failed?.reason : undefined;
  }

  keep(functions: ReadonlyMap<string, NetworkFunction>): void {
    for (const id of this.held.keys()) if (!functions.has(id)) this.held.delete(id);
  }

  private async resolve(stored: NetworkFunction, resolution: Resolution): Promise<void> {
    const { functions, clock } = this.core;
    this.held.set(stored.id, resolution);
    try {
      const hooks = functions.hooks.get(stored.kind);
      if (hooks?.isTunnel === true) passGate(this.core.outgoing, 'open VPN tunnels');
      const spec = (await hooks?.resolve?.(stored)) ?? stored.spec;
      if (Buffer.byteLength(JSON.stringify(spec)) > specBytesMax) {
        const message = `The configuration exceeds ${specBytesMax / 1024} KiB: split the resource`;
        throw new Failure('invalid', 'function-too-large', message);
      }
      resolution.resolved = { spec };
    } catch (error) {
      resolution.failed = { reason: messageOf(error), retryAtMs: clock.monotonicMs() + retryMs };
    }
    this.resolved();
  }
}
