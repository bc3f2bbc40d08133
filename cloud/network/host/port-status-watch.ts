/** Notifies listeners when OVN reports a port as up or down. */
import type { Row } from '../ovsdb/values.ts';

export interface PortStatusEvent {
  readonly portId: string;
  readonly up: boolean;
}

export class PortStatusWatch {
  private held = new Set<string>();
  private readonly listeners = new Set<(event: PortStatusEvent) => void>();

  isUp(portId: string): boolean {
    return this.held.has(portId);
  }

  update(rows: ReadonlyMap<string, Row>): void {
    const now = new Set<string>();
    for (const row of rows.values()) if (row.up === true) now.add(String(row.name));
    const before = this.held;
    this.held = now;
    for (const portId of now) if (!before.has(portId)) this.notify({ portId, up: true });
    for (const portId of before) if (!now.has(portId)) this.notify({ portId, up: false });
  }

  watch(listener: (event: PortStatusEvent) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  private notify(event: PortStatusEvent): void {
    for (const listener of this.listeners) listener(event);
  }
}
