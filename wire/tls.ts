/** Mutual TLS between nodes, with certificates of the cluster CA. */

import { Failure } from '#common';
import { type Grpc, grpc } from './grpc/library.ts';

export interface TlsIdentity {
  /** The CA's certificate, PEM. Two of them while the CA is being replaced. */
  readonly authority: string;
  /** This node's certificate, PEM. */
  readonly certificate: string;
  /** Its private key, PEM (PKCS #8). */
  readonly key: string;
  /** The lasting fingerprints of the certificates that listeners refuse. */
  readonly revoked?: readonly string[];
}

/** For Unix sockets: no encryption, and mutual proof of the cluster secret. Not for gRPC. */
export interface SharedSecret {
  readonly secret: Buffer;
}

/** `plaintext` is for tests: it gives full access to any client. */
export type Tls = TlsIdentity | SharedSecret | 'plaintext';

/**
 * Every node's certificate has this name, so that addresses can change without a new certificate.
 */
export const nodeServerName = 'node.pileus.internal';

export const alpnFramed = 'pileus-wire/1';
export const alpnGrpc = 'h2';

/** Whether a TLS handshake failed because the server offers none of the client's ALPN protocols. */
export const isProtocolRefused = (error: unknown): boolean =>
  error instanceof Error &&
  'code' in error &&
  error.code === 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL';

/** The TLS 1.3 suites, cheapest first. Certificates and key exchange also give 128-bit security. */
const ciphers = 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256';

const knownToAll = Buffer.from('pileus');

/** The handshake's secret. With TLS or plaintext it is a public constant. */
export function secretOf(tls: Tls): Buffer {
  return typeof tls === 'object' && 'secret' in tls ? tls.secret : knownToAll;
}

export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly minVersion: 'TLSv1.3';
  readonly ciphers: string;
}

/** Options for `node:tls`. Undefined for a connection without TLS. */
export function tlsMaterial(tls: Tls): TlsMaterial | undefined {
  if (tls === 'plaintext' || 'secret' in tls) return undefined;
  return { ca: tls.authority, cert: tls.certificate, key: tls.key, minVersion: 'TLSv1.3', ciphers };
}

export function clientCredentials(tls: Tls): Grpc.ChannelCredentials {
  const material = grpcMaterial(tls);
  if (material === undefined) return grpc().credentials.createInsecure();
  return grpc().credentials.createSsl(
    Buffer.from(material.ca),
    Buffer.from(material.key),
    Buffer.from(material.cert),
  );
}

/** gRPC cannot prove a shared secret, so that configuration is rejected. */
export function grpcMaterial(tls: Tls): TlsMaterial | undefined {
  if (tls === 'plaintext' || !('secret' in tls)) return tlsMaterial(tls);
  const message = 'gRPC between nodes needs certificates. Set wire.transport to framed';
  throw new Failure('invalid', 'secret-without-frames', message);
}
