/** The member role that searches the other members' request logs. */
import { Failure, isFailure, unlessLate } from '#common';
import type { MemberRole } from '#membership/members/member-interfaces';
import type { RefusalPeer, RequestPeer } from '../data-plane/calls/request-calls.ts';
import type { RoleMember } from './role-member.ts';

const answerMsMax = 10_000;

export const requestsRole: MemberRole<RoleMember> = async ({ peers, requestCalls, context }) => {
  const { search, tally, find } = requestCalls.local;
  peers.offer<RequestPeer>('requests', { search, tally });
  peers.offer<RefusalPeer>('refusals', { find });
  const peerOf = (machine: string): RequestPeer & RefusalPeer => ({
    search: (query) => peers.of<RequestPeer>(machine, 'requests').search(query),
    tally: () => peers.of<RequestPeer>(machine, 'requests').tally(),
    find: (id) => peers.of<RefusalPeer>(machine, 'refusals').find(id),
  });
  requestCalls.members = {
    self: peers.self.name,
    others: () => peers.list().flatMap(({ name }) => (name === peers.self.name ? [] : [name])),
    ask: async (machine, call) => {
      if (!peers.isReachable(machine)) throw silent(machine);
      const answer = call(peerOf(machine)).then(
        (value) => ({ value }),
        (error: unknown) => {
          throw isFailure(error, 'unreachable') ? unable(machine, error) : error;
        },
      );
      const answered = await unlessLate(context.clock, answerMsMax, answer);
      if (answered === undefined) throw silent(machine);
      return answered.value;
    },
  };
};

const silent = (machine: string) =>
  new Failure(
    'unreachable',
    'member-unreachable',
    `${machine} does not answer. Check it with \`pileus status\``,
  );

const unable = (machine: string, cause: Failure) =>
  new Failure(
    'unreachable',
    cause.code,
    `${machine} is restarting, or runs a release before 0.7, which has no request log. Check it with \`pileus status\``,
    { cause },
  );
