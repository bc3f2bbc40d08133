/** What clients of outside HTTPS services share. */
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import type { Dispatcher } from 'undici';

let trusted: SecureContext | undefined;

/** Adds the machine's CAs to Node's, lazily: `--use-system-ca` costs each process 3 MB. */
export function systemTrust(): { readonly secureContext: SecureContext } {
  trusted ??= createSecureContext({
    ca: [...new Set([...getCACertificates('default'), ...getCACertificates('system')])],
  });
  return { secureContext: trusted };
}

let secureAgent: Dispatcher | undefined;

/** The shared connection pool for a URL. Only HTTPS loads the CA store. */
export async function dispatcherFor(url: string): Promise<Dispatcher> {
  const { Agent, getGlobalDispatcher } = await import('undici');
  if (!/^https:/i.test(url)) return getGlobalDispatcher();
  secureAgent ??= new Agent({ connect: systemTrust() });
  return secureAgent;
}

/** The delay that a `Retry-After` header asks for, given as seconds or as a date. */
export function retryDelayMs(header: unknown, nowMs: number): number | undefined {
  if (typeof header !== 'string') return undefined;
  const delayMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return Number.isFinite(delayMs) ? Math.max(0, delayMs) : undefined;
}
