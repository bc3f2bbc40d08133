/** The NBD clients and the I/O history of each volume at this gateway. */
import type { Clock } from '#common';
import { IoMeter, type IoSample, type IoSpan } from '../../nbd/io-meter.ts';

export interface VolumeConnection {
  /** Absent for a client that named the volume by its ID. */
  readonly attachment: string | undefined;
  /** Absent on a unix socket. */
  readonly address: string | undefined;
  readonly isGuest: boolean;
  readonly readOnly: boolean;
  readonly sinceUs: number;
}

export interface VolumeTraffic {
  readonly volume: string;
  readonly connections: readonly VolumeConnection[];
  readonly samples: readonly IoSample[];
}

export interface TrafficQuery {
  readonly span: IoSpan;
  readonly untilS: number;
}

interface Entry {
  readonly meter: IoMeter;
  readonly connections: Set<VolumeConnection>;
}

/** The histories kept for volumes without a connection. Each takes at most 30 KB. */
const unconnectedMax = 1_024;

export class Traffic {
  /** Nothing is known about earlier times. */
  readonly sinceS: number;
  private readonly clock: Clock;
  private readonly entries = new Map<string, Entry>();
  /** The volumes, in the order in which they lost their last connection. */
  private readonly unconnected = new Set<string>();

  constructor(clock: Clock) {
    this.clock = clock;
    this.sinceS = clock.nowUs() / 1e6;
  }

  /** `leave` may be called repeatedly. */
  join(
    volume: string,
    client: Omit<VolumeConnection, 'sinceUs'>,
  ): { readonly meter: IoMeter; leave(): void } {
    const { clock, entries } = this;
    const entry = entries.get(volume) ?? { meter: new IoMeter(clock), connections: new Set() };
    const { meter, connections } = entry;
    const connection = { ...client, sinceUs: clock.nowUs() };
    connections.add(connection);
    entries.set(volume, entry);
    this.unconnected.delete(volume);
    const leave = () => {
      if (connections.delete(connection) && connections.size === 0) this.retain(volume);
    };
    return { meter, leave };
  }

  /** Leaves out the volumes that have had no client here. */
  of(volumes: readonly string[], query: TrafficQuery | undefined): VolumeTraffic[] {
    return volumes.flatMap((volume) => {
      const entry = this.entries.get(volume);
      if (entry === undefined) return [];
      const samples = query ? entry.meter.samples(query.span, query.untilS) : [];
      return { volume, connections: [...entry.connections], samples };
    });
  }

  private retain(volume: string): void {
    const [oldest = volume] = this.unconnected.add(volume);
    if (this.unconnected.size <= unconnectedMax) return;
    this.unconnected.delete(oldest);
    this.entries.delete(oldest);
  }
}
