/** Predicts the outcome of each host's failure for its running servers, by memory alone. */
import { isFailure } from '#common';
import type { ComputeCore } from '../core.ts';
import { hostViews } from '../hosts/host-views.ts';
import { findObstacle, hasGuest, isPoweredOn, memoryOf, serversOn } from './eligibility.ts';

export interface HostForecast {
  readonly host: string;
  readonly restarted: number;
  /** Servers that would wait for the host or an operator. */
  readonly waiting: number;
  /** Servers for which the other hosts lack memory, and the memory that they need. */
  readonly unplaced: number;
  readonly unplacedMib: number;
}

export async function forecastHosts(core: ComputeCore): Promise<HostForecast[]> {
  const views = await hostViews(core, core.db);
  const usable = views.filter(
    ({ row }) => row.disabled === 0 && row.forced_down === 0 && core.hosts.has(row.name),
  );
  const forecasts: HostForecast[] = [];
  for (const [host, { deploy }] of core.hosts) {
    if (deploy !== undefined) continue;
    const freeMib = usable
      .filter(({ row }) => row.name !== host)
      .map(({ capacity, used }) => (capacity.MEMORY_MB ?? 0) - (used.MEMORY_MB ?? 0));
    const forecast = { host, restarted: 0, waiting: 0, unplaced: 0, unplacedMib: 0 };
    for (const server of (await serversOn(core.db, host)).filter(hasGuest).filter(isPoweredOn)) {
      const [largestMib = 0] = freeMib.sort((a, b) => b - a);
      const obstacle = await findObstacle(core, server).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
        return error.message;
      });
      if (obstacle !== undefined) forecast.waiting++;
      else if (memoryOf(server) <= largestMib) {
        freeMib[0] = largestMib - memoryOf(server);
        forecast.restarted++;
      } else {
        forecast.unplaced++;
        forecast.unplacedMib += memoryOf(server);
      }
    }
    forecasts.push(forecast);
  }
  return forecasts;
}
