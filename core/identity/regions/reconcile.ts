/**
 * Plans what the home does with a region that has changes which the home lacks (DESIGN.md).
 *
 *  1. The branches tell why: the home was rolled back or restored, or the region is a former home.
 *  2. The rows are merged. Revocations of both sides survive, except after a restore.
 *  3. Whoever has lost access by the merge was not entitled to the changes that they made since the
 *     histories diverged. Step 2 is repeated without those changes, until nobody else loses access.
 */
import type { Facts } from '../facts/facts.ts';
import { type ContextQuery, resolveContext } from '../rules/context.ts';
import { type Branch, type DiscardedChange, type Dot, VersionVector } from './history.ts';
import {
  type Histories,
  lastChangeOf,
  loginsOf,
  mergeHistories,
  type Side,
} from './merge-histories.ts';
import { describeRow, factsOf, type StoredRow } from './merged-rows.ts';
import { addressOf, difference, type Kind, type RowChange } from './replicated-tables.ts';

export interface RegionHistory {
  readonly id: string;
  readonly name: string;
  readonly rows: readonly RowChange[];
  readonly branches: readonly Branch[];
}

export interface Reconciliation {
  readonly takes: Histories['takes'];
  /** The changes to the home's rows. Rows with a version keep it. */
  readonly changes: readonly RowChange[];
  readonly revokedUserIds: readonly string[];
  readonly discarded: readonly DiscardedChange[];
}

interface JudgedSide extends Side {
  /** The authors of new changes who have lost access, as JSON. */
  readonly revoked: Set<string>;
}

/** No operator has created rows of these kinds, or would create them again. */
const unlisted: readonly Kind[] = ['token_key', 'user_cutoff', 'expiring_membership'];

export async function planReconciliation(
  ours: RegionHistory,
  theirs: RegionHistory,
  nowUs: number,
): Promise<Reconciliation> {
  const ourVector = new VersionVector(ours.branches);
  const theirVector = new VersionVector(theirs.branches);
  const unseen = ourVector.unseenOf(theirs.branches);
  const forgotten = new Set(unseen.filter(({ region }) => region === ours.id).map(({ id }) => id));
  const takes = whatIsTaken(ours, theirs, unseen);
  // A home that was rolled back to before its rows had versions has numbered them a second time.
  const home = sideOf(ours, (dot) => theirVector.covers(dot) || (forgotten.size > 0 && !dot.seq));
  const peer = sideOf(theirs, (dot) => ourVector.covers(dot));
  for (;;) {
    const { merged, revokedUserIds } = mergeHistories({ home, peer, takes });
    const rows = merged.list();
    const count = home.revoked.size + peer.revoked.size;
    const outcome = { rows, facts: factsOf(rows), nowUs };
    if (takes !== 'none') {
      await findRevoked({ side: home, other: peer, earlier: new Set() }, outcome);
      await findRevoked({ side: peer, other: home, earlier: forgotten }, outcome);
    }
    if (count < home.revoked.size + peer.revoked.size) continue;
    const all = new Map([...peer.rows, ...home.rows]);
    const discarded = merged.discards
      .filter(({ stored }) => !unlisted.includes(stored.kind))
      .map(({ stored, ...why }) => ({ kind: stored.kind, name: describeRow(stored, all), ...why }));
    return { takes, changes: difference([...home.rows.values()], rows), revokedUserIds, discarded };
  }
}

function whatIsTaken(
  ours: RegionHistory,
  theirs: RegionHistory,
  unseen: readonly Branch[],
): Histories['takes'] {
  // Without its join, the region's projects would be lost, and their data with them.
  if (!ours.rows.some(({ kind, row }) => kind === 'region' && row?.id === theirs.name))
    return 'all';
  const isFormerHome = unseen.some(({ region }) => region === theirs.id);
  const isRestored = ours.branches.some(
    ({ id, region, is_restore }) =>
      is_restore === 1 && region === ours.id && !theirs.branches.some((one) => one.id === id),
  );
  if (isRestored) return isFormerHome ? 'revocations' : 'none';
  return isFormerHome && !unseen.some(({ region }) => region === ours.id) ? 'revocations' : 'all';
}

function sideOf({ rows }: RegionHistory, isSeenByOther: (dot: Dot) => boolean): JudgedSide {
  const revoked = new Set<string>();
  const isNew = (dot: Dot | undefined) => dot === undefined || !isSeenByOther(dot);
  // Logouts have no versions. A replica sends the logouts that the home lacks by itself.
  const stored = rows.filter((one): one is StoredRow => !!one.row && one.kind !== 'revocation');
  return {
    rows: new Map(stored.map((one) => [addressOf(one), one])),
    revoked,
    isNew,
    isRevoked: (dot) => isNew(dot) && revoked.has(authorOf(dot)),
  };
}

const authorOf = (dot: Dot | undefined): string => JSON.stringify([dot?.branch, dot?.by]);

interface Outcome {
  readonly rows: readonly StoredRow[];
  readonly facts: Facts;
  readonly nowUs: number;
}

interface Judged {
  readonly side: JudgedSide;
  readonly other: Side;
  /** The branches of `side` that had ended before `other` made any new change. */
  readonly earlier: ReadonlySet<string>;
}

async function findRevoked({ side, other, earlier }: Judged, outcome: Outcome): Promise<void> {
  const dots = [...side.rows.values()]
    .flatMap(({ version }) => [version?.created, version?.changed])
    .filter((dot) => dot?.by !== undefined && side.isNew(dot) && !earlier.has(dot.branch));
  const before = factsOf(side.rows.values());
  const hasLostLogin = loginJudge(side, other, outcome);
  for (const [author, dot] of new Map(dots.map((dot) => [authorOf(dot), dot]))) {
    if (dot?.by === undefined || side.revoked.has(author)) continue;
    if (hasLostLogin(dot.by) || (await hasLostRoles(dot.by, before, outcome)))
      side.revoked.add(author);
  }
}

/** Whether a token came from a password, or from a time, that the other side has revoked. */
function loginJudge(side: Side, other: Side, { rows }: Outcome): (by: ContextQuery) => boolean {
  const [own, others] = [loginsOf(side), loginsOf(other)];
  const surviving = new Set(rows.map(addressOf));
  return ({ userId, cutoffUs = 0, applicationCredentialId, trustId, accessKeyHash }) => {
    // These credentials outlive a password.
    if ((applicationCredentialId ?? trustId ?? accessKeyHash) !== undefined) return false;
    const password = own.get(userId)?.passwords[0];
    if (password !== undefined && side.isNew(lastChangeOf(password))) {
      const isFromThere = !others.has(userId) || cutoffUs >= Number(password.row.created_at_us);
      if (isFromThere) return !surviving.has(addressOf(password));
    }
    const cutoff = others.get(userId)?.cutoff;
    return cutoff !== undefined && other.isNew(lastChangeOf(cutoff));
  };
}

/** Also covers a deleted or disabled user, project, key, application credential or trust. */
async function hasLostRoles(by: ContextQuery, before: Facts, outcome: Outcome): Promise<boolean> {
  const { cutoffUs: _, ...query } = by;
  const had = await resolveContext(before, query, outcome.nowUs);
  if (had === undefined) return false;
  const has = await resolveContext(outcome.facts, query, outcome.nowUs);
  return !has || had.roles.some(({ id }) => !has.roles.some((role) => role.id === id));
}
