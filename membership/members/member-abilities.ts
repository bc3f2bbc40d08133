/** Tells whether a feature that needs every member can be used. */
import type { MemberCore } from './member-core.ts';

/** A silent member counts as it last reported. Undefined if one has not reported yet. */
export function watchAbilities({ mesh }: MemberCore): (ability: string) => boolean | undefined {
  const reported = new Map<string, readonly string[]>();
  return (ability) => {
    const answers = [...mesh.others.keys()].map((name) => {
      const abilities = mesh.lastHeartbeat(name)?.abilities;
      if (abilities !== undefined) reported.set(name, abilities);
      return reported.get(name)?.includes(ability);
    });
    if (answers.includes(false)) return false;
    return answers.includes(undefined) ? undefined : true;
  };
}
