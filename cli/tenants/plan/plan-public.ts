/** The changes of `public`, `publicAccessBlock` and `website`, as changes of what is stored. */
import { publicBlocks } from '#core/control/calls/storage-call-table';
import type { PublicBlock } from '#proxy';
import { type Bucket, publicSettings } from '../file/declarations.ts';
import type { Make } from './order.ts';
import type { Plan } from './plan.ts';
import { type PolicyChange, strangersIn } from './plan-policy.ts';

export interface BucketSubject {
  readonly project: string;
  readonly container: string;
  readonly wanted: Bucket;
  readonly present: Bucket | undefined;
}

interface PublicChange {
  readonly details: readonly string[];
  readonly asks: readonly string[];
  /**
   * The blocks after the change. A new bucket is created with these blocks, and needs no `narrow`.
   */
  readonly blocks: readonly PublicBlock[];
  readonly narrow: Make | undefined;
  readonly widen: Make | undefined;
}

/** What the bucket's own ACL allows anyone, in rising order. */
const acls = ['off', 'read', 'list'] as const;
const rankOf = (access: Bucket['public']) => (access === 'list' ? 2 : access === 'read' ? 1 : 0);

export function planPublic(
  plan: Plan,
  subject: BucketSubject,
  policy: PolicyChange | undefined,
): PublicChange {
  const { project, container, wanted, present } = subject;
  const before: Bucket = present ?? {
    public: 'per-object',
    publicAccessBlock: plan.cloud.newBlocks,
  };
  const { changed, details, asks } = plan.compare(publicSettings, wanted, present);
  const access = wanted.public ?? accessForWebsite(plan, subject, changed.website, policy);
  const isChanged = access !== undefined && access !== before.public;
  const held = before.publicAccessBlock ?? [];
  const blocks = wanted.publicAccessBlock ?? (isChanged ? blocksFor(access, held) : held);
  refuseContradictions(plan, wanted, access);
  const block = blocks.filter((one) => !held.includes(one));
  const unblock = held.filter((one) => !blocks.includes(one));
  // Lifting a block must not revive the public grants that the block has kept from working.
  const setsAcl = isChanged || unblock.includes('IgnorePublicAcls');
  const [from, to] = [rankOf(before.public), rankOf(access ?? before.public)];
  const set =
    (change: object): Make =>
    (call) =>
      call('tenant-public-set', { project, container, ...change });
  const stops = changed.website === false;
  const narrows = present !== undefined && (setsAcl || block.length > 0 || stops);
  const widens = to > from || (present !== undefined && unblock.length > 0) || changed.website;
  return {
    ...{ details, asks, blocks },
    narrow: narrows
      ? set({
          block,
          ...(setsAcl && { acl: acls[Math.min(from, to)] }),
          ...(stops && { website: false }),
        })
      : undefined,
    widen: widens
      ? set({
          unblock,
          ...(to > from && { acl: acls[to] }),
          ...(changed.website && { website: true }),
        })
      : undefined,
  };
}

/** As `pileus bucket set`: a new site is opened unless the bucket admits strangers already. */
function accessForWebsite(
  { cloud }: Plan,
  { container, present }: BucketSubject,
  isOn: boolean | undefined,
  policy: PolicyChange | undefined,
): Bucket['public'] {
  if (isOn !== true) return isOn === false ? 'off' : undefined;
  const isCustom = present !== undefined && cloud.custom.has(present);
  const former = strangersIn(present?.policy, container);
  const staysCustom = isCustom && !(policy && (former.isPublic || former.isByAddress));
  const isOpen = policy?.isPublic || policy?.isByAddress || staysCustom;
  return isOpen || rankOf(present?.public) > 0 ? undefined : 'read';
}

/** As `pileus bucket public`: opening lifts the blocks of ACLs, and not the blocks of policies. */
function blocksFor(access: Bucket['public'], held: readonly PublicBlock[]): readonly PublicBlock[] {
  if (access === 'off') return publicBlocks;
  const lifts = access !== 'per-object' || held.length === publicBlocks.length;
  return held.filter((one) => !lifts || !one.endsWith('Acls'));
}

function refuseContradictions(plan: Plan, wanted: Bucket, access: Bucket['public']): void {
  const { publicAccessBlock: blocks } = wanted;
  if (blocks === undefined) return;
  const refuse = (cause: string) => plan.refuse(wanted, 'publicAccessBlock', cause);
  if (wanted.public && (wanted.public === 'off') !== (blocks.length === publicBlocks.length))
    refuse('public: off means all four blocks. Give either public or publicAccessBlock');
  else if (rankOf(access) > 0 && blocks.includes('IgnorePublicAcls'))
    refuse(`IgnorePublicAcls excludes public: ${access}. Remove it, or write public: per-object`);
}
