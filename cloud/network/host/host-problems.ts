/** Hosts whose network is not as it should be. */
import type { HostEnd } from './host-end.ts';

export interface HostProblem {
  readonly host: string;
  readonly reason: string;
}

export function problemsOf(
  ends: readonly HostEnd[],
  ofDatabases: ReadonlyMap<string, string> | undefined,
): HostProblem[] {
  const silent = new Set(ends.flatMap((host) => host.silent));
  return ends.flatMap(({ hostname, problem, address = '' }): HostProblem[] => {
    const reason = problem ?? ofDatabases?.get(hostname);
    if (reason !== undefined) return [{ host: hostname, reason }];
    return silent.has(address) ? [{ host: hostname, reason: silence(address) }] : [];
  });
}

const silence = (address: string): string =>
  `the tunnel endpoint ${address} is unreachable, so its servers cannot reach other hosts. Remedy: connect the NICs named by network.tunnelNic on all machines to one network; between members without it, open the UDP port network.tunnelPort`;
