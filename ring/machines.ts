/** Machines as failure domains. */
import type { RingDevice } from './device.ts';

/** Devices with the same address and port are on one machine, whatever their zones. */
export const machineOf = ({ ip, port }: Pick<RingDevice, 'ip' | 'port'>): string => `${ip}:${port}`;

/** From this many machines or regions on, a majority can outlive any one of them. */
export const redundantDomainsMin = 3;

/** How often the most frequent value occurs. */
export function largestGroup(domains: readonly unknown[]): number {
  const counts = new Map<unknown, number>();
  for (const domain of domains) counts.set(domain, (counts.get(domain) ?? 0) + 1);
  return Math.max(0, ...counts.values());
}
