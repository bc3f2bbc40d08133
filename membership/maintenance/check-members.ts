/** Has every member check a change of the settings before any member stores the change. */
import { Failure, isFailure } from '#common';
import type { SettingsProposal, SettingsVerdict } from '../call-types.ts';
import type { MemberContext } from '../members/member-interfaces.ts';
import { refuseOtherWork } from '../record/planned-work.ts';

interface Checker {
  check(proposal: SettingsProposal): Promise<SettingsVerdict>;
}

const service = 'settings-check';

export function offerSettingsCheck(member: MemberContext): void {
  member.peers.offer<Checker>(service, { check: member.program.checkSettings });
  member.addCalls({ 'members-check-settings': (proposal) => checkMembers(member, proposal) });
}

async function checkMembers(
  { peers, shared }: MemberContext,
  proposal: SettingsProposal,
): Promise<SettingsVerdict> {
  const isChange = Object.keys(proposal.values ?? {}).length > 0;
  if (isChange) refuseOtherWork(shared);
  const warnings = new Set<string>();
  let undone: string | undefined;
  for (const { name } of peers.list()) {
    const refusal = (why: string) =>
      new Failure('conflict', 'bad-settings', `Nothing was changed. Member ${name} ${why}`);
    if (!peers.isReachable(name)) {
      if (isChange) throw refusal('is down, and cannot check the change. Start it first');
      continue;
    }
    try {
      const verdict = await peers.of<Checker>(name, service).check(proposal);
      for (const warning of verdict.warnings) warnings.add(warning);
      undone ??= verdict.undone && `Member ${name}: ${verdict.undone}`;
    } catch (error) {
      throw isChange && isFailure(error) ? refusal(`failed its check: ${error.message}`) : error;
    }
  }
  return { warnings: [...warnings], ...(undone && { undone }) };
}
