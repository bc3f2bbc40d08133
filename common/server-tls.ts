/**
 * TLS for listeners whose certificate can be replaced. Open connections keep the old certificate.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import * as https from 'node:https';
import { DEFAULT_CIPHERS } from 'node:tls';

/** As PEM. */
export interface KeyAndCertificate {
  readonly key: string;
  readonly cert: string;
}

/** As strong as the key exchange, and a fifth cheaper than AES-256, which Node.js puts first. */
const cheapestSuite = 'TLS_AES_128_GCM_SHA256';
const suites = DEFAULT_CIPHERS.split(':');
const policy = {
  minVersion: 'TLSv1.2',
  ciphers: suites
    .toSorted((one, other) => Number(other === cheapestSuite) - Number(one === cheapestSuite))
    .join(':'),
} as const;

export class ServerTls {
  private readonly servers = new Set<https.Server>();
  private readonly followers = new Set<(pair: KeyAndCertificate) => void>();
  private inUse: KeyAndCertificate;

  constructor(pair: KeyAndCertificate) {
    this.inUse = pair;
  }

  get pair(): KeyAndCertificate {
    return this.inUse;
  }

  get certificate(): string {
    return this.inUse.cert;
  }

  createServer(
    options: https.ServerOptions,
    listener: RequestListener<typeof IncomingMessage, typeof ServerResponse>,
  ): https.Server {
    const server = https.createServer({ ...options, ...this.inUse, ...policy }, listener);
    this.servers.add(server);
    server.once('close', () => this.servers.delete(server));
    return server;
  }

  replace(pair: KeyAndCertificate): void {
    for (const server of this.servers) server.setSecureContext({ ...pair, ...policy });
    this.inUse = pair;
    for (const listener of this.followers) listener(pair);
  }

  /** Calls `listener` with each new certificate. The returned function unsubscribes. */
  follow(listener: (pair: KeyAndCertificate) => void): () => void {
    this.followers.add(listener);
    return () => this.followers.delete(listener);
  }
}
