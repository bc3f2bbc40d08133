/** The member role for maintenance, rolling upgrades and restarts, and the automatic drain. */

import { once } from 'node:events';
import { Gate, Gauge, repeatPoll } from '#common';
import type { MemberRole } from '../members/member-interfaces.ts';
import { findOutOfService } from '../record/planned-work.ts';
import { joinStatus } from '../status/status-parts.ts';
import { offerSettingsCheck } from './check-members.ts';
import { AutomaticDrain } from './drain/automatic-drain.ts';
import { Maintenance } from './maintenance.ts';
import { RollingUpgrade } from './upgrade/rolling-upgrade.ts';
import { stageUpgrade } from './upgrade/stage-upgrade.ts';
import { offerAgent } from './upgrade/upgrade-agent.ts';

const service = 'rolling-upgrade';

export const maintenanceRole: MemberRole = async (member, opened) => {
  const { peers, leadership, context } = member;
  const maintenance = new Maintenance(member);
  const upgrade = new RollingUpgrade(member);
  const drain = new AutomaticDrain(member);
  const lock = new Gate({ name: 'maintenance', inFlightMax: 1, waitingMax: 16 });
  const controller = () => leadership.current()?.name ?? peers.self.name;
  type Calls = Pick<RollingUpgrade, 'begin'>;

  offerAgent(member);
  offerSettingsCheck(member);
  peers.offer<Calls>(service, { begin: (request) => lock.within(() => upgrade.begin(request)) });
  member.addCalls({
    'upgrade-start': async (...call) => {
      const request = await stageUpgrade(member, ...call);
      await peers.of<Calls>(controller(), service).begin(request);
    },
  });
  member.addControllerCalls({
    'maintenance-start': (request) => lock.within(() => maintenance.start(request)),
    'maintenance-show': async ({ name }) => maintenance.show(name),
    'maintenance-end': ({ name }) => lock.within(() => maintenance.end(name)),
    'upgrade-status': async () => upgrade.report(),
    'upgrade-abort': () => lock.within(() => upgrade.abort()),
  });
  member.addStatus(
    async () =>
      controller() === peers.self.name || !peers.isReachable(controller())
        ? joinStatus([maintenance.status(), upgrade.status(), drain.status()])
        : {},
    'maintenance',
  );

  const { clock, log, observers } = context;
  const pass = async () => {
    if (leadership.isLeading()) await maintenance.pass();
    await (leadership.isLeading() ? upgrade.pass() : upgrade.takeOverFromOlder());
  };
  const run = (signal: AbortSignal) => unlessStopped(lock.within(pass), signal);
  repeatPoll({ clock, name: 'maintenance', everyMs: 1_000, log, observers, run }, opened);
  const drainPass = (signal: AbortSignal) => drain.pass(signal);
  repeatPoll(
    { clock, name: 'automatic drain', everyMs: 2_000, log, observers, run: drainPass },
    opened,
  );
  new Gauge({
    name: 'pileus_machine_maintenance',
    help: '1 for a machine in maintenance, or one that a rolling upgrade is restarting.',
    labelNames: ['node'],
    registers: [context.metrics],
    collect() {
      const machine = findOutOfService(member.shared);
      this.reset();
      if (machine !== undefined) this.set({ node: machine }, 1);
    },
  });
};

/** A switchover waits up to two minutes, which must not delay this member's stop. */
async function unlessStopped(work: Promise<void>, stop: AbortSignal): Promise<void> {
  const ended = new AbortController();
  await Promise.race([work, once(stop, 'abort', { signal: ended.signal })]).finally(() =>
    ended.abort(),
  );
}
