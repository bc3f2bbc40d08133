/** The network below the link. Production uses `tls-transport.ts`; the simulator has its own. */

import type { Address } from '#common';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import type { CertificateAndKey } from '#wire';
import type { Bandwidth } from './bandwidth.ts';

/** Both ends present a certificate. The link decides whether to trust its fingerprint. */
export interface Transport {
  /** `address` is `host:port`. */
  connect(address: string, own: CertificateAndKey, timeoutMs: number): Promise<ClientSession>;
  listen(
    address: Address,
    own: CertificateAndKey,
    serve: (request: IncomingRequest) => Promise<void>,
  ): Promise<RegionListener>;
}

export interface RegionListener {
  /** Also closes the accepted connections. */
  close(): void;
}

export interface ClientSession {
  /** The fingerprint of the server's certificate. */
  readonly fingerprint: string | undefined;
  readonly isOpen: boolean;
  /** Returns the body of the response. Requests run concurrently. */
  send(request: OutgoingRequest): Promise<Buffer>;
  /** Fails the requests in flight. */
  close(): void;
}

export interface OutgoingRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly bandwidth: Bandwidth;
  /** The request fails after this long without a byte in either direction. */
  readonly idleMsMax: number;
}

export interface IncomingRequest {
  /** The fingerprint of the client's certificate. */
  readonly fingerprint: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly isAborted: boolean;
  /** Call only after authentication: this call lifts the time limit of an anonymous connection. */
  readBody(): Promise<Buffer>;
  /** Discards any unread part of the request. */
  respond(body: Buffer, bandwidth: Bandwidth): Promise<void>;
}

/** To the other regions, a closed gate looks like a cut line. */
export const behindGate = (transport: Transport, gate: OutgoingGate): Transport => ({
  connect: async (...call) => {
    passGate(gate, 'connect to other regions');
    return await transport.connect(...call);
  },
  listen: (address, own, serve) =>
    transport.listen(address, own, async (request) => {
      passGate(gate, 'answer other regions');
      await serve(request);
    }),
});
