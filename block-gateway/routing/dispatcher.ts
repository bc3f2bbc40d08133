/**
 * Finds the gateway for one request:
 *   1. Read the head row. If it names no other gateway, run here.
 *   2. Otherwise call the holder. If the volume has moved meanwhile, start again.
 *   3. If the holder stays unreachable for `takeoverMs` while the head row can be read, take the
 *      volume over, provided that this loses nothing.
 * Reachability affects only availability. A wrong guess is safe, because the epoch fences the old
 * holder.
 */
import type { Duplex } from 'node:stream';
import { Failure, isFailure } from '#common';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead, missingVolume } from '../engine/head/head-row.ts';
import type { HolderCalls } from '../volumes/holder/router.ts';
import type { RouterParts } from '../volumes/holder/sole-router.ts';
import { isOpenElsewhere } from '../volumes/open-elsewhere.ts';
import type { Takeovers } from './takeovers.ts';

/** Calls and streams to a dead or silent gateway must fail `unreachable` within seconds. */
export interface GatewayPeers {
  others(): readonly string[];
  callsOf(gateway: string): HolderCalls;
  connect(gateway: string): Promise<Duplex>;
}

/** The holder has changed, so the head row must be read again. */
export const moved = Symbol('moved');

type Step<T> = (head: VolumeHead) => Promise<T | typeof moved>;

export interface Dispatch<T> {
  readonly here: Step<T>;
  readonly there: Step<T>;
  /** Runs instead of a takeover. */
  readonly whenDown?: Step<T> | undefined;
}

const retryMs = 200;
const attemptsMax = 20;
/** How long a request waits for a holder that cannot be replaced. It covers a restart. */
const restartMs = 15_000;
/** After such a gap between two attempts, the holder may have been reachable in between. */
const observationGapMs = 5000;
const movedCodes = new Set(['volume-open-elsewhere', 'fenced', 'volume-closed']);

export class Dispatcher {
  private readonly parts: RouterParts;
  private readonly peers: GatewayPeers;
  private readonly takeovers: Takeovers;
  private readonly outages = new Map<string, { sinceMs: number; lastMs: number }>();

  constructor(parts: RouterParts, peers: GatewayPeers, takeovers: Takeovers) {
    this.parts = parts;
    this.peers = peers;
    this.takeovers = takeovers;
  }

  async run<T>(known: VolumeHead, steps: Dispatch<T>): Promise<T> {
    const { tables, clock, gateway, settings } = this.parts.context;
    const untilMs = clock.monotonicMs() + settings.takeoverMs + 2 * restartMs;
    for (let attempt = 0; attempt < attemptsMax || clock.monotonicMs() < untilMs; attempt++) {
      if (attempt > 1) await clock.sleep(retryMs);
      const head = attempt === 0 ? known : await findHead(tables, known.id);
      if (head?.createdUs !== known.createdUs) throw missingVolume(known.id);
      await this.dropIfLost(head);
      try {
        const result = isOpenElsewhere(head, gateway)
          ? await this.callHolder(head, steps)
          : await steps.here(head);
        if (result !== moved) return result;
      } catch (error) {
        if (!isFailure(error) || !movedCodes.has(error.code)) throw error;
      }
    }
    const message = 'No gateway could keep the volume open. Check the network with `pileus status`';
    throw new Failure('busy', 'volume-contended', message, { facts: { volumeId: known.id } });
  }

  /** An instance from before a takeover would otherwise be shared with new clients. */
  private async dropIfLost({ id, epoch }: VolumeHead): Promise<void> {
    const { held } = this.parts;
    const volume = held.find(id);
    if (volume === undefined) return;
    if (volume.epoch < epoch) await volume.lease.verify();
    if (volume.failed !== undefined && held.find(id) === volume) await held.dropLost(id);
  }

  private async callHolder<T>(head: VolumeHead, steps: Dispatch<T>): Promise<T | typeof moved> {
    try {
      const result = await steps.there(head);
      this.outages.delete(head.gateway);
      return result;
    } catch (error) {
      if (isFailure(error, 'closed')) return moved;
      if (!isFailure(error, 'unreachable')) throw error;
      if (!(await this.responds(head.gateway))) return await this.withoutHolder(head, steps);
      this.outages.delete(head.gateway);
      // Any other error came from a broken connection that has since recovered.
      if (error.code === 'no-quorum') throw error;
      return moved;
    }
  }

  private async withoutHolder<T>(head: VolumeHead, steps: Dispatch<T>): Promise<T | typeof moved> {
    const { takeoverMs } = this.parts.context.settings;
    const downMs = this.noteDown(head.gateway);
    // A non-member API node cannot be called, so it gets time to close an idle volume.
    if (downMs < (this.peers.others().includes(head.gateway) ? takeoverMs : restartMs))
      return moved;
    if (steps.whenDown !== undefined) return await steps.whenDown(head);
    const refusal = await this.takeovers.refusalOf(head);
    if (refusal === undefined) await this.takeovers.take(head);
    else if (downMs >= restartMs) throw refusal;
    return moved;
  }

  private async responds(gateway: string): Promise<boolean> {
    try {
      await this.peers.callsOf(gateway).ping();
      return true;
    } catch (error) {
      if (isFailure(error, 'unreachable')) return false;
      throw error;
    }
  }

  /** Returns how long the gateway has been unreachable, as seen by all requests. */
  private noteDown(gateway: string): number {
    const nowMs = this.parts.context.clock.monotonicMs();
    const seen = this.outages.get(gateway);
    const isSame = seen !== undefined && nowMs - seen.lastMs < observationGapMs;
    const sinceMs = isSame ? seen.sinceMs : nowMs;
    this.outages.set(gateway, { sinceMs, lastMs: nowMs });
    return nowMs - sinceMs;
  }
}
