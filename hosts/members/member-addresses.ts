/** VXLAN and OVSDB need IP addresses, and a member may have joined with a name. */
import { lookup } from 'node:dns/promises';
import type { Clock } from '#common';

const resolvedMs = 60_000;
const resolved = new Map<string, { readonly ip: string; readonly atMs: number }>();

/** Keeps the last answer while the name does not resolve. */
export async function ipOf(host: string, clock: Clock): Promise<string> {
  const known = resolved.get(host);
  const atMs = clock.monotonicMs();
  if (known !== undefined && atMs - known.atMs < resolvedMs) return known.ip;
  const { address: ip } = await lookup(host, { order: 'ipv4first' }).catch((error: unknown) => {
    if (known === undefined) throw error;
    return { address: known.ip };
  });
  resolved.set(host, { ip, atMs });
  return ip;
}
