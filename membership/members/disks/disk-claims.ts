/**
 * Which member has which disk. A member claims each disk that it holds, unless the record already
 * gives it that disk with the same mark. Every member routes requests by the claims at once, since
 * a controller may need those disks to start. The controller then records the claims. Pure.
 */
import {
  type ClusterRecord,
  findOwner,
  isCurrentDisk,
  type MemberDevice,
  type MemberEntry,
} from '../../record/cluster-record.ts';

export interface DiskClaim extends Pick<MemberDevice, 'id' | 'sizeBytes'> {
  readonly mark: string;
}

/** Both lists are empty while the record is right. */
export interface DiskReport {
  readonly claims: readonly DiskClaim[];
  /** The member's devices that another member claims, and whose disks this member does not hold. */
  readonly released: readonly number[];
}

/** By member. An unreachable member has no report. */
export type DiskReports = ReadonlyMap<string, DiskReport>;

const formerMarksMax = 8;

/** The members with the devices that they have now. The same array if nothing has changed. */
export function withClaims(members: ClusterRecord['members'], reports: DiskReports) {
  let now = members;
  for (const { name, state } of members)
    for (const claim of state === 'joining' ? [] : (reports.get(name)?.claims ?? [])) {
      const owner = findOwner({ members: now }, claim.id);
      if (owner === undefined || !isCurrentDisk({ members: now }, claim)) continue;
      // Otherwise one of the two disks is a copy, which lacks later writes.
      const isReleased = reports.get(owner.name)?.released.includes(claim.id) ?? true;
      if (owner.name === name || isReleased) now = withClaim(now, { owner, name, claim });
    }
  return now;
}

function withClaim(
  members: readonly MemberEntry[],
  { owner, name, claim }: { owner: MemberEntry; name: string; claim: DiskClaim },
): readonly MemberEntry[] {
  const known = owner.devices.find(({ id }) => id === claim.id);
  if (owner.name === name && known?.mark === claim.mark) return members;
  const replaced = known?.mark === undefined || known.mark === claim.mark ? [] : [known.mark];
  const formerMarks = [...(known?.formerMarks ?? []), ...replaced].slice(-formerMarksMax);
  const device = { ...claim, ...(formerMarks.length > 0 && { formerMarks }) };
  return members.map((member) => {
    if (member !== owner && member.name !== name) return member;
    const others = member.devices.filter(({ id }) => id !== claim.id);
    const devices = member.name === name ? [...others, device] : others;
    return { ...member, devices: devices.toSorted((one, other) => one.id - other.id) };
  });
}
