/**
 * Counts the memory of open connections. A new connection that does not fit replaces the connection
 * that has been idle longest.
 */
import { Shares } from '../shares/shares.ts';

export interface Connection {
  /** The kernel may fill the connection's send buffer, which the spare memory then covers. */
  readonly isWide: boolean;
  /** An idle connection goes to the end of the queue of connections to close. */
  setIdle(isIdle: boolean): void;
  /**
   * Keeps the connection open until the returned function is called. Undefined if the tenant
   * already has its share of the busy connections.
   */
  occupy(tenant: string): (() => void) | undefined;
  /** Call this when the connection has closed. */
  release(): void;
}

/** Linux's default for the largest send buffer. */
const wideBytes = 4 * 1024 * 1024;
const wideTenant = 'connections';

export class ConnectionMemory {
  /**
   * The connections that serve a request. The rest stay free, so that other tenants can connect.
   */
  readonly busy: Shares;
  private freeBytes: number;
  private readonly spare: Shares;
  /** The function that closes each idle connection, the longest idle first. */
  private readonly idle = new Map<Connection, () => void>();

  constructor(bytes: number, spare: Shares) {
    this.freeBytes = bytes;
    this.busy = new Shares(bytes);
    this.spare = spare;
  }

  /** A connection begins idle. Undefined if it does not fit, and all others are busy. */
  open(bytes: number, close: () => void): Connection | undefined {
    const { idle, spare, busy } = this;
    while (this.freeBytes < bytes) {
      const [[oldest, closeOldest] = []] = idle;
      if (oldest === undefined) return undefined;
      oldest.release();
      closeOldest?.();
    }
    this.freeBytes -= bytes;
    const isWide =
      spare.heldBy(wideTenant) + wideBytes <= spare.placesMax / 4 &&
      spare.tryTake(wideTenant, wideBytes);
    let isOpen = true;
    const connection: Connection = {
      isWide,
      setIdle: (isIdle) => {
        idle.delete(connection);
        if (isIdle && isOpen) idle.set(connection, close);
      },
      occupy: (tenant) => {
        if (!busy.tryTake(tenant, bytes)) return undefined;
        connection.setIdle(false);
        return () => {
          busy.release(tenant, bytes);
          connection.setIdle(true);
        };
      },
      release: () => {
        if (!isOpen) return;
        isOpen = false;
        idle.delete(connection);
        this.freeBytes += bytes;
        if (isWide) spare.release(wideTenant, wideBytes);
      },
    };
    idle.set(connection, close);
    return connection;
  }
}
