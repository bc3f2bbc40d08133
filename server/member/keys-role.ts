/** The member role that lets a replacement of the master key reach all members. */
import { Failure, isFailure } from '#common';
import { listKeyFiles } from '#membership/keys/key-files';
import type { MemberRole } from '#membership/members/member-interfaces';
import { isOlder } from '#membership/version';
import type { KeyHolder } from '../data-plane/keys/key-holder.ts';
import type { RoleMember } from './role-member.ts';

const service = 'master-key';

export const keysRole: MemberRole<RoleMember> = async (member) => {
  const { peers, shared, folder, keys } = member;
  peers.offer<KeyHolder>(service, keys.replacement.own);
  const holderOf = (name: string): KeyHolder => ({
    findLack: (id) => peers.of<KeyHolder>(name, service).findLack(id),
    prepare: (id, wrapped) =>
      peers
        .of<KeyHolder>(name, service)
        .prepare(id, wrapped)
        .catch((cause: unknown) => {
          if (!isFailure(cause, 'unreachable') || cause.code === 'vault-failed') throw cause;
          const message =
            'The member is down, or runs a release before 0.8. Start, upgrade or remove it';
          throw new Failure('unreachable', 'member-unreachable', message, { cause });
        }),
  });
  keys.replacement.members = {
    list: () => peers.list().map(({ name }) => ({ name, holder: holderOf(name) })),
    addFile: shared.addFile,
  };
  member.onJoin(async ({ version }) => {
    if (listKeyFiles(folder).length === 0 || !isOlder(version, '0.8.0')) return;
    const message = `Release ${version} cannot read a master key that was replaced. Upgrade the joining machine`;
    throw new Failure('conflict', 'other-version', message);
  });
};
