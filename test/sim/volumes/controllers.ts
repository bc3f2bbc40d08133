/**
 * Simulated controllers, which retry an operation until it succeeds or is rejected. When a lease
 * expires another controller takes over, and the paused one may later resume.
 */

import type { VolumesOfGateway } from '#block-gateway';
import { Failure, isFailure, type Random, type VirtualClock } from '#common';
import type { Gateway } from './gateway.ts';

export interface ControllerParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly gateways: readonly Gateway[];
  readonly note: (what: string) => void;
  readonly report: (violation: string) => void;
  readonly fail: (error: unknown) => void;
  /** Called when a gateway starts an attempt. */
  readonly onAttempt: (gateway: Gateway, volumeId: string) => void;
}

export type Outcome<T> = { readonly value: T } | { readonly refused: Failure };
type Ended<T> = Outcome<T> & { readonly tries: number };

/** Failures that a retry would not change. */
const final = new Set(['conflict', 'invalid', 'missing', 'denied']);
/** These mean that referenced data was deleted, which is a violation. */
const losses = new Set(['blob-missing', 'blob-lost']);
/**
 * Retried despite their kind: the outcome is unknown, the old holder will close the volume soon, or
 * a deposed controller interfered.
 */
const retried = new Set(['update-contended', 'volume-open-elsewhere', 'fenced']);
const retryMs = 2000;
/** Every second first retry is slow, so that guests and other operations run in between. */
const slowEvery = 2;
const slowRetryMs = 30_000;
/** Later tries trigger no faults, or one long operation would starve the others. */
const troubledTries = 2;

export class Controllers {
  private readonly parts: ControllerParts;

  constructor(parts: ControllerParts) {
    this.parts = parts;
  }

  /** `home` makes the first try, and with `stays` all of them. */
  async operate<T>(
    what: string,
    at: { readonly id: string; readonly home: Gateway; readonly stays?: boolean },
    run: (volumes: VolumesOfGateway) => Promise<T>,
  ): Promise<Ended<T>> {
    const { time, random, gateways, note } = this.parts;
    let stalled: Gateway | undefined;
    for (let tries = 1; ; tries++) {
      const others = gateways.filter((one) => one !== stalled);
      const other = others[random.below(others.length)] ?? at.home;
      const gateway = tries === 1 || at.stays === true ? at.home : other;
      note(`${what} at ${gateway.name}${tries === 1 ? '' : `, try ${tries}`}`);
      if (tries <= troubledTries) this.parts.onAttempt(gateway, at.id);
      // A gateway never retries concurrently with its own attempt.
      const lost = at.stays === true ? [] : [gateway.lostLease()];
      const outcome = await Promise.race([this.attempt(gateway, run), ...lost]);
      stalled = outcome === 'lost' ? gateway : undefined;
      if (outcome !== undefined && outcome !== 'lost') {
        note(`${what}: ${'value' in outcome ? 'done' : outcome.refused.code}`);
        return { ...outcome, tries };
      }
      const isSlow = tries === 1 && random.below(slowEvery) === 0;
      await time.sleep((isSlow ? slowRetryMs : retryMs) * random.unit());
    }
  }

  /** Undefined if the attempt should be retried. */
  private async attempt<T>(
    gateway: Gateway,
    run: (volumes: VolumesOfGateway) => Promise<T>,
  ): Promise<Outcome<T> | undefined> {
    try {
      return await gateway.ask(async (volumes) => ({ value: await run(volumes) }));
    } catch (error) {
      if (!(error instanceof Failure) || !isFailure(error) || error.kind === 'bug') {
        this.parts.fail(error);
        throw error;
      }
      this.parts.note(`  ${error.kind} ${error.code}: ${error.message}`);
      if (losses.has(error.code)) this.parts.report(`an operation fails: ${error.message}`);
      if (retried.has(error.code)) return undefined;
      return final.has(error.kind) ? { refused: error } : undefined;
    }
  }
}
