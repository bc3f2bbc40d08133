/**
 * A secondary that hears nothing from its primary asks the other region for its end of the mirror.
 * If that region was rolled back and has an older secondary or no volume, this secondary takes the
 * role `demoting`: it refills the other region and makes that region the primary, without becoming
 * usable here.
 */
import { Failure } from '#common';
import type { MirrorRow } from '../tables.ts';
import { endMirror } from './end-mirror.ts';
import { covers, findLineage, noLineage, orderOf } from './lineage.ts';
import { brokenMirror } from './mirror-faults.ts';
import type { MirrorEnd, RegionView } from './mirror-link.ts';
import { findPeer, idsOf, isSending, newMirror, noTransfer } from './mirror-roles.ts';
import type { MirrorStore } from './mirror-store.ts';

type Verdict = 'covered' | 'behind' | 'outranked' | 'refill' | 'resume' | 'end' | 'forgotten';

/** Answers the region `from`, in the order of `ids`. */
export async function describeEnds(
  store: MirrorStore,
  { from, ids }: { readonly from: string; readonly ids: readonly string[] },
): Promise<MirrorEnd[]> {
  const view = await store.link.view();
  const describe = async (id: string, row: MirrorRow | undefined): Promise<MirrorEnd> => {
    const last = row ?? store.findTombstone(id);
    const lineage = await findLineage(store.core, { ...(last ?? newMirror), id });
    const end = { term: last?.term ?? 0, lineage: lineage ?? noLineage };
    if (row !== undefined && row.role !== 'ended') {
      const peer = findPeer(view, row);
      const fault = isSending(row) ? store.faults.find(id, ['peer', 'updates']) : undefined;
      // A primary whose peer was removed may be waiting to send to the caller.
      if (peer === undefined ? isSending(row) : peer.name === from)
        return { ...end, role: row.role, fault };
    }
    if (lineage !== undefined) return { ...end, role: last ? 'unmirrored' : 'forgotten' };
    const hasEnded = last !== undefined && (row === undefined || row.role === 'ended');
    return { ...end, role: hasEnded ? 'deleted' : 'unknown' };
  };
  const ends: MirrorEnd[] = [];
  for (const id of ids) ends.push(await store.locked([id], ([row]) => describe(id, row)));
  return ends;
}

/** Returns whether the other region has a primary with everything that these copies have. */
export async function checkPrimary(
  store: MirrorStore,
  listed: readonly MirrorRow[],
  { self }: RegionView,
): Promise<boolean> {
  const ids = idsOf(listed);
  const region = listed[0]?.peer ?? '';
  const ends = await store.link.peer(region, true).describe(ids);
  return store.locked(ids, async (rows) => {
    // The answer says nothing about rows that have changed since the question.
    const isUnchanged = ({ id, revision }: MirrorRow) =>
      rows.some((row) => row.id === id && row.revision === revision);
    if (!listed.every(isUnchanged)) return false;
    const refilling: MirrorRow[] = [];
    let failure: Failure | undefined;
    let isCovered = true;
    for (const row of rows) {
      const other = ends[ids.indexOf(row.id)];
      if (other === undefined) continue;
      const pin = (await findLineage(store.core, row))?.confirmed ?? null;
      const verdict = judge({ ...row, pin }, other, self < region);
      const term = Math.max(row.term, other.term);
      if (verdict === 'refill') refilling.push({ ...(await store.rollBack(row)), term });
      else if (verdict === 'resume') await store.update([row], { role: 'primary', term });
      else if (verdict === 'end' && !(await store.core.operations.restore.holdsDeletions()))
        await endMirror(store, row, other.role === 'deleted' ? 'deleted' : other.lineage);
      failure ??= failureOf(row, { verdict, other, self });
      isCovered &&= verdict === 'covered' || verdict === 'end';
    }
    if (refilling.length > 0) {
      const facts = { volumes: idsOf(refilling), region };
      store.core.log.warn(facts, 'a region has lost the primary of a mirror; refilling it');
      await store.update(refilling, { ...noTransfer, role: 'demoting' });
    }
    if (failure !== undefined) throw failure;
    return isCovered;
  });
}

/** Both regions reach matching verdicts: of two copies without a primary, exactly one acts. */
function judge(own: MirrorRow, other: MirrorEnd, winsTie: boolean): Verdict {
  const { role, lineage } = other;
  if (role === 'primary') {
    const isCovered = own.role === 'secondary' && (own.pin === null || covers(lineage, own.pin));
    return isCovered ? 'covered' : 'behind';
  }
  if (role === 'demoting' || role === 'promoting') return 'behind';
  if (role === 'deleted' || role === 'unmirrored') return 'end';
  if (role === 'forgotten') return 'forgotten';
  // A yielding volume still has all its writes, and no region to yield to.
  if (own.role === 'yielding') return role !== 'yielding' || winsTie ? 'resume' : 'outranked';
  if (role === 'yielding') return 'outranked';
  // An incomplete first copy is of no use without its source.
  if (own.pin === null) return lineage.confirmed === null ? 'end' : 'outranked';
  if (lineage.confirmed === null) return 'refill';
  const lead = orderOf(own.pin) - orderOf(lineage.confirmed) || own.term - other.term;
  return lead > 0 || (lead === 0 && winsTie) ? 'refill' : 'outranked';
}

function failureOf(
  { id, peer }: MirrorRow,
  { verdict, other, self }: { verdict: Verdict; other: MirrorEnd; self: string },
): Failure | undefined {
  if (other.fault !== undefined) return brokenMirror(`In region ${peer}: ${other.fault}`);
  if (verdict === 'forgotten')
    return brokenMirror(
      `Region ${peer} has volume ${id}, but has forgotten its mirror. Adopt it there if pileus backup review list names it, and give it a replicated type: openstack --os-region-name ${peer} volume set --type TYPE ${id}`,
    );
  if (verdict !== 'outranked') return undefined;
  return new Failure(
    'conflict',
    'mirror-without-primary',
    `Volume ${id} has no primary, and waits for the newer copy in region ${peer}. If this lasts, run there: ${failoverCommand(self, peer)}`,
  );
}

export const failoverCommand = (from: string, to: string): string =>
  `cinder --os-region-name ${to} failover-host ${from}@pileus --backend_id ${to}`;
