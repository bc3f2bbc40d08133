/** When the certificates that a process has loaded expire. */
import { X509Certificate } from 'node:crypto';
import type { Clock } from '#common';
import { certificatesIn, type TlsIdentity } from '#wire';

/** Renewal begins a year ahead, so a certificate this close to its end has missed many renewals. */
const warnMs = 90 * 86_400_000;

/** The earliest end in milliseconds, by kind: `ca`, `cluster` and `public`. */
export function expiriesOf(
  identities: readonly TlsIdentity[],
  publicCertificate?: string,
): Map<string, number> {
  const kinds = {
    ca: identities.flatMap(({ authority }) => certificatesIn(authority)),
    cluster: identities.map(({ certificate }) => new X509Certificate(certificate)),
    public: certificatesIn(publicCertificate ?? '').slice(0, 1),
  };
  return new Map(
    Object.entries(kinds)
      .filter(([, all]) => all.length > 0)
      .map(([kind, all]) => [kind, Math.min(...all.map((one) => one.validToDate.getTime()))]),
  );
}

export function expiryNotes(
  expiries: ReadonlyMap<string, number>,
  machine: string,
  clock: Clock,
): string[] {
  return [...expiries]
    .filter(([, endMs]) => endMs - clock.earliestUs() / 1000 < warnMs)
    .map(([kind, endMs]) => {
      const day = new Date(endMs).toISOString().slice(0, 10);
      return `the ${kind} certificate of ${machine} is valid until ${day} and was not renewed: look for "certificate renewal" in its log`;
    });
}
