/** The interfaces between the queue and the client libraries. */

import type { SecureContext } from 'node:tls';
import type { TargetAddress } from '../targets/address.ts';
import type { TargetDefinition } from '../targets/definition.ts';

/** A transport's errors contain no credentials. */
export interface Transport {
  /**
   * Rejects unless the receiver has confirmed the message. Kafka keeps messages of one `key` in
   * order.
   */
  send(document: string, key?: string): Promise<void>;
  /** Connects and logs in, and sends no message. */
  check(): Promise<void>;
  /** Ends the deliveries in progress. Never rejects. */
  close(): Promise<void>;
}

export interface Endpoint extends TargetAddress, TargetDefinition {
  /** Undefined without TLS. */
  readonly tls: { readonly secureContext: SecureContext } | undefined;
  /** Aborted when the connection is no longer needed, and has had time to close. */
  readonly signal: AbortSignal;
  /** Reports that the connection has ended. */
  lost(error: unknown): void;
}

/**
 * A connection never retries or reconnects: the queue does, and a second retry would add
 * duplicates.
 */
export interface Connection {
  publish(document: string, key: string | undefined): Promise<void>;
  /** For a client that connects only when it is used. */
  probe?(): Promise<void>;
  close(): Promise<unknown>;
}

export type Connect = (endpoint: Endpoint) => Promise<Connection>;
