/** Failover in `pileus status` and in the metrics. */

import { Gauge, type Metrics } from '#common';
import { advice } from '#membership/advice/advice';
import type { Consequence, MachineReport } from '#membership/status/machine-types';
import type { FailoverStatus } from './election/failover-mode.ts';

interface MemberState {
  readonly name: string;
  readonly isUp: boolean;
}

/** Predicts the effect of losing each running member. `members` are in order of joining. */
export function predictMemberLosses(
  status: FailoverStatus,
  members: readonly MemberState[],
): MachineReport[] {
  return members.flatMap(({ name, isUp }) => {
    const effect = isUp ? effectOf(name, status, members) : undefined;
    return effect === undefined ? [] : { name, ifLost: [{ subject: 'control plane', ...effect }] };
  });
}

function effectOf(
  name: string,
  status: FailoverStatus,
  members: readonly MemberState[],
): Omit<Consequence, 'subject'> | undefined {
  const { controller, database, successors, replicas, automatic } = status;
  const outage = (remedy: string) =>
    ({ severity: 'outage', text: 'the OpenStack APIs would stop', remedy }) as const;
  if (members.length < 3)
    return name === controller || name === members[0]?.name
      ? outage(`failover needs three members: ${advice('add-member', {})}`)
      : undefined;
  if (2 * (members.filter(({ isUp }) => isUp).length - 1) <= members.length)
    return outage('start or replace the members that are down');
  const isReplica = name === controller || successors.includes(name);
  if (database === 'managed' && isReplica && !automatic && replicas.length > 0)
    return outage('wait for the database standbys: see pileus failover status');
  if (name !== controller) return undefined;
  return {
    severity: 'degraded',
    text:
      database === 'sqlite'
        ? 'Keystone logins and Cinder would pause for about 15 s while another member takes over'
        : 'the OpenStack APIs would pause for about 30 s while another member takes over',
  };
}

export function registerFailoverMetrics(
  metrics: Metrics,
  term: () => number,
  ifController: () => FailoverStatus | undefined,
): void {
  const gauge = (
    name: string,
    help: string,
    fill: (gauge: Gauge) => void,
    labelNames: string[] = [],
  ) =>
    new Gauge({
      name,
      help,
      labelNames,
      registers: [metrics],
      collect() {
        this.reset();
        fill(this);
      },
    });
  gauge('pileus_failover_term', 'The term of the controller; it rises with each takeover.', (one) =>
    one.set(term()),
  );
  gauge(
    'pileus_failover_armed',
    '1 on a controller that another member would replace automatically.',
    (one) => one.set(Number(ifController()?.automatic === true)),
  );
  gauge(
    'pileus_database_standby_lag_bytes',
    'On the controller: WAL that a streaming standby has not received.',
    (one) => {
      for (const { name, lagBytes } of ifController()?.replicas ?? [])
        if (lagBytes !== undefined) one.set({ node: name }, lagBytes);
    },
    ['node'],
  );
}
