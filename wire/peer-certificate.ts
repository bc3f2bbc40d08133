/**
 * Verifies the peer of a connection within the cluster. OpenSSL judges a certificate's dates by the
 * system clock, so a machine with a wrong date could not connect to learn the right one. If the
 * dates are OpenSSL's complaint, the certificate is verified again here, by the process's time.
 */

import { X509Certificate } from 'node:crypto';
import type { ConnectionOptions, TLSSocket } from 'node:tls';
import type { Clock } from '#common';
import { systemNet } from '#common';
import { machineClocks } from '#common/time/timeline';
import { lastingFingerprint } from './certificates.ts';
import { nodeServerName, type TlsIdentity } from './tls.ts';

export interface Trust {
  /** The certificates of the cluster CA, PEM. The CA signs all other certificates directly. */
  readonly authority: string;
  readonly clock: Clock;
}

const dateErrors = ['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID'];
/** Certificates are backdated by more than this. */
const dateErrorUsMax = 60_000_000;
const pemBlocks = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export const certificatesIn = (bundle: string): X509Certificate[] =>
  (bundle.match(pemBlocks) ?? []).map((pem) => new X509Certificate(pem));

export function isRevoked(socket: TLSSocket, { revoked = [] }: TlsIdentity): boolean {
  if (revoked.length === 0) return false;
  const raw = socket.getPeerCertificate()?.raw;
  return raw !== undefined && revoked.includes(lastingFingerprint(raw));
}

/** Replaces `socket.authorized`. A client also passes the name that the server must have. */
export function isTrustedPeer(socket: TLSSocket, trust: Trust, serverName?: string): boolean {
  if (!socket.authorized && !dateErrors.includes(String(socket.authorizationError))) return false;
  const { raw } = socket.getPeerCertificate();
  if (raw === undefined) return false;
  const peer = new X509Certificate(raw);
  const issuers = certificatesIn(trust.authority).filter(
    (ca) => ca.ca && peer.checkIssued(ca) && peer.verify(ca.publicKey),
  );
  // The handshake may have begun before a CA was dropped.
  if (socket.authorized) return issuers.length > 0;
  // OpenSSL reports only its last error, so nothing else can be taken as checked.
  if (peer.ca || !isInDate(peer, trust.clock)) return false;
  if (serverName !== undefined && peer.checkHost(serverName) === undefined) return false;
  return issuers.some((ca) => isInDate(ca, trust.clock));
}

/** `tls.connect` to a server of the cluster. The socket of an untrusted server is destroyed. */
export function connectWithinCluster(
  options: ConnectionOptions,
  trust: Trust,
  net = systemNet,
): TLSSocket {
  const { clock } = trust;
  const { servername = nodeServerName } = options;
  const isDateRight =
    clock.isConfirmed() && Math.abs(machineClocks.wallUs() - clock.nowUs()) < dateErrorUsMax;
  const socket = net.connectTls({ ...options, servername, rejectUnauthorized: isDateRight });
  // Node refuses a server at the same point, before it sends what was written meanwhile.
  return socket.prependOnceListener('secureConnect', () => {
    if (isTrustedPeer(socket, trust, servername)) return;
    socket.destroy(new Error(`its certificate was refused: ${socket.authorizationError}`));
  });
}

/** Without a confirmed time, nothing shows that a certificate is too new. */
function isInDate({ validFromDate, validToDate }: X509Certificate, clock: Clock): boolean {
  const hasBegun = !clock.isConfirmed() || validFromDate.getTime() * 1000 <= clock.latestUs();
  return hasBegun && clock.earliestUs() <= validToDate.getTime() * 1000;
}
