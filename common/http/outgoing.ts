/** What clients of outside HTTPS services share. */
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';

let trusted: SecureContext | undefined;

/** Trusts the machine's CA store as well as Node's bundled CAs. Made at first use: `--use-system-ca` would cost every process 3 MB. */
export function systemTrust(): { readonly secureContext: SecureContext } {
  trusted ??= createSecureContext({
    ca: [...new Set([...getCACertificates('default'), ...getCACertificates('system')])],
  });
  return { secureContext: trusted };
}

/** The delay that a `Retry-After` header asks for, given as seconds or as a date. */
export function retryDelayMs(header: unknown, nowMs: number): number | undefined {
  if (typeof header !== 'string') return undefined;
  const delayMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return Number.isFinite(delayMs) ? Math.max(0, delayMs) : undefined;
}
