/** A client with one or more connections, each of which reconnects and resends by itself. */
import type { Random } from '#common';
import { NbdDisk, type NbdDiskParts } from './nbd-client.ts';

export class MultiConnDisk {
  readonly connections: readonly NbdDisk[];
  readonly ready: Promise<unknown>;
  private readonly random: Random;

  constructor(parts: NbdDiskParts, count: number) {
    this.random = parts.random;
    this.connections = Array.from({ length: count }, () => new NbdDisk(parts));
    this.ready = Promise.all(this.connections.map(({ ready }) => ready));
  }

  /** The connection for the next request. */
  get any(): NbdDisk {
    const found = this.connections[this.random.below(this.connections.length)];
    if (found === undefined) throw new RangeError('a disk needs a connection');
    return found;
  }

  get errors(): number {
    return this.connections.reduce((sum, { errors }) => sum + errors, 0);
  }

  cut(): void {
    for (const connection of this.connections) connection.cut();
  }

  leave(): void {
    for (const connection of this.connections) connection.leave();
  }

  vanish(): void {
    for (const connection of this.connections) connection.vanish();
  }
}
