/** The member role that exchanges metric histories, and reports this machine's details. */

import { isFailure, unlessLate } from '#common';
import type { HistoryPeer } from '#core/dashboard/history/history-recorder';
import type { MemberRole } from '#membership/members/member-interfaces';
import { movedAddressOf } from '#membership/ports';
import { watchFileSystems } from '#membership/status/shared-file-systems';
import type { RoleMember } from './role-member.ts';

const service = 'metrics-history';
const answerMsMax = 2_000;

export const overviewRole: MemberRole<RoleMember> = async (member) => {
  const { peers, recorder, folder, membership, context } = member;
  recorder.nameMachine(peers.self.name);
  peers.offer<HistoryPeer>(service, recorder.asPeer());
  recorder.askPeers = async (ask) => {
    const others = peers
      .list()
      .filter(({ name }) => name !== peers.self.name && peers.isReachable(name));
    const answers = await Promise.all(
      others.map(({ name }) =>
        unlessLate(context.clock, answerMsMax, ask(peers.of<HistoryPeer>(name, service))).catch(
          (error: unknown) => {
            if (isFailure(error, 'unreachable')) return undefined;
            throw error;
          },
        ),
      ),
    );
    return answers.filter((answer) => answer !== undefined);
  };
  const readFileSystems = watchFileSystems(folder, membership);
  const { host, port } = movedAddressOf(peers.self, 'dashboard', context.settings.api);
  const dashboard = `${context.settings.api.tls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}/`;
  member.addStatus(async () => {
    const report = { name: peers.self.name, dashboard, ...(await readFileSystems()) };
    return { machines: [report] };
  });
};
