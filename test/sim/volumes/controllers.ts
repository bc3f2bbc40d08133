/**
 * Operations as several controllers carry them out: each is tried until it is done or refused, by the same controller or by another, which does not wait for
 * one whose lease has run out. One that stood still goes on when it wakes, and does not know.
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
  /** A gateway begins what it was asked for; about which volume. */
  readonly onAttempt: (gateway: Gateway, volumeId: string) => void;
}

export type Outcome<T> = { readonly value: T } | { readonly refused: Failure };
type Ended<T> = Outcome<T> & { readonly tries: number };

/** Refusals that no second try changes. */
const final = new Set(['conflict', 'invalid', 'missing', 'denied']);
/** Nobody deletes what is still referred to. */
const losses = new Set(['blob-missing', 'blob-lost']);
/** It may have taken effect; where a volume was until now it is closed soon; and one that lost its lease may get in the way of its successor. */
const again = new Set(['update-contended', 'volume-open-elsewhere', 'fenced']);
const againMs = 2000;
/** One first try in so many is repeated only when a lease has run out: guests and other operations go on meanwhile. */
const slowEvery = 2;
const slowAgainMs = 30_000;
/** Who tries for long is let alone, or would bring about the trouble that keeps the others waiting. */
const troubledTries = 2;

export class Controllers {
  private readonly parts: ControllerParts;

  constructor(parts: ControllerParts) {
    this.parts = parts;
  }

  /** `id`: of the volume that it is about. `home`: who tries first. `stays`: and nobody else. */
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
      // Nobody begins again beside itself.
      const lost = at.stays === true ? [] : [gateway.lostLease()];
      const outcome = await Promise.race([this.attempt(gateway, run), ...lost]);
      stalled = outcome === 'lost' ? gateway : undefined;
      if (outcome !== undefined && outcome !== 'lost') {
        note(`${what}: ${'value' in outcome ? 'done' : outcome.refused.code}`);
        return { ...outcome, tries };
      }
      const isSlow = tries === 1 && random.below(slowEvery) === 0;
      await time.sleep((isSlow ? slowAgainMs : againMs) * random.unit());
    }
  }

  /** Undefined when it may be tried again. */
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
      if (again.has(error.code)) return undefined;
      return final.has(error.kind) ? { refused: error } : undefined;
    }
  }
}
