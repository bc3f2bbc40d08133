/** A member's central daemons, with the same files and sockets as in `../central.ts`. */
import { join } from 'node:path';
import type { Clock } from '#common';
import type { OvnCentral } from '../central.ts';
import { OvsDaemon } from '../daemon.ts';
import {
  addressOf,
  bracketed,
  databases,
  type OvnDatabase,
  type RaftPlan,
  type Voter,
} from './raft-plan.ts';

/**
 * A voter runs both databases and northd. Any other member runs a relay for its ovn-controller. The
 * last daemon is the one that lists the voters.
 */
export function raftDaemons(
  { central, clock }: { readonly central: OvnCentral; readonly clock: Clock },
  plan: RaftPlan,
  self: Voter | undefined,
): OvsDaemon[] {
  const { folder, access } = central;
  const [north, south] = databases;
  const daemon = (name: string, program: string, ...args: string[]): OvsDaemon => {
    const control = `--unixctl=${join(folder, `${name}.ctl`)}`;
    return new OvsDaemon({ name, program, folder, args: [control, ...args] }, clock);
  };
  const all = ({ client }: OvnDatabase): string =>
    plan.voters.map((voter) => addressOf(voter, client)).join(',');
  const southSocket = `--remote=punix:${central.southSocket}`;
  if (self === undefined) {
    const relay = `relay:${south.name}:${all(south)}`;
    return [daemon(south.daemon, 'ovsdb-server', southSocket, ...access.tlsArgs, relay)];
  }
  const server = (database: OvnDatabase, ...args: string[]): OvsDaemon =>
    daemon(
      database.daemon,
      'ovsdb-server',
      `--remote=pssl:${self.portBase + database.client}:${bracketed(self.ip)}`,
      ...args,
      join(folder, `${database.short}.db`),
    );
  const remotes = [`--ovnnb-db=${all(north)}`, `--ovnsb-db=${all(south)}`];
  return [
    server(north, `--remote=punix:${central.socket}`, ...access.tlsArgs),
    server(south, southSocket, ...access.args),
    daemon('northd', 'ovn-northd', ...remotes, ...access.tlsArgs),
  ];
}
