/**
 * The link to one other region: two connections to one of its members. Heartbeats and urgent calls
 * use the first, so that they never queue behind bulk data. When a heartbeat fails, both are closed
 * and all members are dialled again.
 */
import {
  type Clock,
  isFailure,
  type Logger,
  messageOf,
  type RunningJob,
  startJob,
  type WorkObservers,
} from '#common';
import { Bandwidth } from './bandwidth.ts';
import { type Connection, type DialOptions, dialAny, regionUnreachable } from './connection.ts';
import { urgentHeader } from './messages.ts';
import type { Invocation } from './remote-calls.ts';

export interface PeerParts
  extends Pick<DialOptions, 'transport' | 'region' | 'fingerprint' | 'own'> {
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  addresses(): readonly string[];
  bytesPerSecond(): number | undefined;
  heartbeat(connection: Connection): Promise<void>;
  onChange(): void;
}

const heartbeatMs = 1_000;

export class Peer {
  readonly bandwidth: Bandwidth;
  roundTripMs: number | undefined;
  /** Why the region is unreachable. */
  error = 'not connected yet';
  private readonly firstBeat = Promise.withResolvers<void>();
  /** Resolves when the first heartbeat has succeeded or failed. */
  readonly firstHeartbeat = this.firstBeat.promise;
  private readonly parts: PeerParts;
  private readonly job: RunningJob;
  private lanes: { readonly urgent: Connection; readonly bulk: Connection } | undefined;

  constructor(parts: PeerParts) {
    const { clock, log, observers } = parts;
    this.parts = parts;
    this.bandwidth = new Bandwidth(clock, parts.bytesPerSecond);
    this.job = startJob(
      { name: 'region heartbeat', step: (signal) => this.beat(signal) },
      { clock, log, observers, restRatio: 0, idleMs: heartbeatMs },
    );
  }

  get isReachable(): boolean {
    return this.lanes !== undefined;
  }

  /** False once either region has replaced its key. */
  uses(own: DialOptions['own'], fingerprint: string): boolean {
    return own === this.parts.own && fingerprint === this.parts.fingerprint;
  }

  async call({ service, method, args }: Invocation, isUrgent: boolean): Promise<unknown> {
    return this.connection(isUrgent).call(`${service}/${method}`, args);
  }

  /** Does not wait for a dial that is under way; such a dial closes its own connections. */
  close(): void {
    void this.job.stop();
    this.disconnect('the link was closed');
  }

  connection(isUrgent: boolean): Connection {
    if (this.lanes === undefined) throw regionUnreachable(this.parts.region, this.error);
    return isUrgent ? this.lanes.urgent : this.lanes.bulk;
  }

  private async beat(signal: AbortSignal): Promise<'idle' | 'busy'> {
    const { clock, log, region, heartbeat, onChange } = this.parts;
    const wasReachable = this.isReachable;
    try {
      this.lanes ??= await this.connect();
      signal.throwIfAborted();
      if (!this.lanes.bulk.isOpen) throw new Error('the connection was closed');
      const startedMs = clock.monotonicMs();
      await heartbeat(this.lanes.urgent);
      this.roundTripMs = clock.monotonicMs() - startedMs;
    } catch (error) {
      this.disconnect(String((isFailure(error) && error.facts.why) || messageOf(error)));
    }
    this.firstBeat.resolve();
    if (wasReachable === this.isReachable || signal.aborted) return 'idle';
    if (wasReachable) log.warn({ region, reason: this.error }, 'region is unreachable');
    else log.info({ region }, 'region is connected');
    onChange();
    return 'busy';
  }

  private async connect(): Promise<NonNullable<Peer['lanes']>> {
    const { transport, region, fingerprint, own, clock, addresses, heartbeat } = this.parts;
    const target = { transport, region, fingerprint, own };
    const exempt = { bandwidth: new Bandwidth(clock), headers: { [urgentHeader]: '1' } };
    const urgent = await dialAny(addresses(), { ...target, ...exempt }, heartbeat);
    try {
      const limited = { ...target, bandwidth: this.bandwidth };
      return { urgent, bulk: await dialAny([urgent.options.address], limited, heartbeat) };
    } catch (error) {
      urgent.close();
      throw error;
    }
  }

  private disconnect(why: string): void {
    this.lanes?.urgent.close();
    this.lanes?.bulk.close();
    this.lanes = undefined;
    this.roundTripMs = undefined;
    this.error = why;
  }
}
