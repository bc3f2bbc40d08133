/**
 * The compute hosts' part of `status`: servers that wait on a fenced host, and what the loss of
 * each host would do to its servers.
 */
import {
  type Clock,
  type Logger,
  reportFailure,
  reportSuccess,
  unlessLate,
  type WorkObservers,
} from '#common';
import type { Compute, EnrolledHosts, HostForecast } from '#compute-hooks';
import type { Consequence, MachineReport } from '#membership/status/machine-types';
import { about, type ControlStatus } from '#membership/status/status-parts';
import type { MemberHosts } from './members/member-hosts.ts';
import type { HostSessions } from './sessions.ts';

export interface HostStatusParts {
  readonly clock: Clock;
  readonly members: EnrolledHosts;
  readonly memberHosts: MemberHosts | undefined;
  readonly compute: Compute;
  readonly sessions: HostSessions;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

const listedMax = 10;
const forecastWaitMs = 400;
/** A forecast reads every server's volumes, so the pause is this multiple of its duration. */
const restRatio = 50;

export function watchHosts(parts: HostStatusParts): () => Promise<Partial<ControlStatus>> {
  const forecasts = cachedForecasts(parts);
  return async () => {
    const hosts = await parts.members.list();
    const refusals = [...parts.sessions.refusals(), ...parts.sessions.clocks.problems()];
    if (hosts.length === 0)
      return refusals.length === 0 ? {} : about('compute', { outages: refusals });
    const memberHosts = (await parts.memberHosts?.list()) ?? [];
    const known = await forecasts();
    const machines: MachineReport[] = [];
    const notes: string[] = [];
    for (const { name } of hosts) {
      const forecast = known.find(({ host }) => host === name);
      const own = memberHosts.find((host) => host.name === name);
      const up = parts.sessions.sinceUs(name) !== undefined;
      if (own === undefined)
        machines.push({ name, up, kind: 'compute', ifLost: forecast ? manual(forecast) : [] });
      else if (own.member !== undefined && forecast !== undefined) {
        machines.push({ name: own.member.name, ifLost: automatic(forecast) });
        if (forecast.unplaced > 0)
          notes.push(`if ${own.member.name} failed, ${memoryShortage(forecast)}`);
      }
    }
    const reachable = (await parts.memberHosts?.controller.hosts?.reachable()) ?? [];
    const disconnected = memberHosts
      .filter(({ id, name }) => reachable.includes(id) && !parts.sessions.sinceUs(name))
      .map(
        ({ name }) =>
          `compute host ${name} is not connected to the controller. If this lasts, see its log`,
      );
    const outages = [...refusals, ...disconnected, ...waitingLines(parts.compute)];
    return about('compute', { machines, notes, outages });
  };
}

function cachedForecasts({ compute, observers, clock }: HostStatusParts) {
  const work = { name: 'evacuation forecast' };
  let known: readonly HostForecast[] = [];
  let dueMs = 0;
  const refresh = async (startMs: number): Promise<void> => {
    dueMs = Number.POSITIVE_INFINITY;
    try {
      known = await compute.forecast();
      reportSuccess(observers, work);
    } catch (error) {
      reportFailure(observers, work, error);
    }
    dueMs = startMs + Math.min(60_000, (clock.monotonicMs() - startMs) * restRatio);
  };
  return async (): Promise<readonly HostForecast[]> => {
    const nowMs = clock.monotonicMs();
    if (nowMs >= dueMs) await unlessLate(clock, forecastWaitMs, refresh(nowMs));
    return known;
  };
}

const servers = (count: number): string => `${count} server${count === 1 ? '' : 's'}`;

const memoryShortage = ({ unplaced, unplacedMib }: HostForecast): string =>
  `the other hosts would lack memory for ${servers(unplaced)} (${unplacedMib} MiB)`;

const outage = (text: string, remedy: string): Consequence => ({
  subject: 'servers',
  severity: 'outage',
  text,
  remedy,
});

function automatic(forecast: HostForecast): Consequence[] {
  const { restarted, waiting, unplaced } = forecast;
  const consequences: Consequence[] = [];
  if (restarted > 0) {
    const text = `${servers(restarted)} would restart on other machines`;
    consequences.push({ subject: 'servers', severity: 'degraded', text });
  }
  if (unplaced > 0)
    consequences.push(outage(memoryShortage(forecast), 'add memory or a host, or shelve servers'));
  if (waiting > 0)
    consequences.push(
      outage(
        `${servers(waiting)} with HA_Enabled=False would wait for an operator`,
        'unset HA_Enabled',
      ),
    );
  return consequences;
}

function manual({ restarted, waiting, unplaced }: HostForecast): Consequence[] {
  const count = restarted + waiting + unplaced;
  const text = `${servers(count)} would wait for openstack server evacuate`;
  return count === 0
    ? []
    : [outage(text, 'run servers that must restart by themselves on members')];
}

function waitingLines(compute: Compute): string[] {
  const waiting = compute.evacuations.waiting();
  const lines = waiting
    .slice(0, listedMax)
    .map(
      ({ id, host, reason }) =>
        `server ${id} stays on the failed host ${host} (${reason}). Start that machine, or run openstack server evacuate ${id}`,
    );
  const more = waiting.length - lines.length;
  return more > 0 ? [...lines, `${more} more servers stay on failed hosts`] : lines;
}
