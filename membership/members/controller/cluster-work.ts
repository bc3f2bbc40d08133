/**
 * Which member coordinates repair, collects garbage and applies lifecycle rules: the controller, or
 * after a minute without a controller, the first fit member. The work is idempotent, so two members
 * that disagree for a moment only waste effort.
 */
import type { MemberCore } from '../member-core.ts';

const takeOverMs = 60_000;

export function watchClusterWork(core: MemberCore): () => boolean {
  const { mesh, record, clock } = core;
  let ledMs = clock.monotonicMs();
  return () => {
    const nowMs = clock.monotonicMs();
    if (core.controller !== undefined) ledMs = nowMs;
    if (!core.hasQuorum() || core.entry === undefined) return false;
    if (nowMs - ledMs < takeOverMs) return record.isLeading;
    return mesh.verdict().members.find(({ state }) => state === 'fit')?.name === mesh.self.name;
  };
}
