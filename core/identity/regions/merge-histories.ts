/** Decides, row by row, what survives when the home meets changes that it has not seen. */
import { suspendedKeyType } from '../rules/s3-keys.ts';
import { contentOf } from './digests.ts';
import type { Dot } from './history.ts';
import { MergedRows, type StoredRow } from './merged-rows.ts';
import type { Kind, Row } from './replicated-tables.ts';

export interface Side {
  readonly rows: ReadonlyMap<string, StoredRow>;
  /** The other side has not seen this change of this side. */
  isNew(dot: Dot | undefined): boolean;
  /** This side made the change with a credential that the other side had revoked. */
  isRevoked(dot: Dot | undefined): boolean;
}

export interface Histories {
  readonly home: Side;
  readonly peer: Side;
  /** Which of the peer's changes the home takes. */
  readonly takes: 'all' | 'revocations' | 'none';
}

export interface MergedHistories {
  readonly merged: MergedRows;
  /**
   * The users whose tokens must all end, because each side has tokens that the other side has
   * revoked.
   */
  readonly revokedUserIds: readonly string[];
}

/** Such a row gives access, so its deletion is a revocation. */
const grants: ReadonlySet<Kind> = new Set<Kind>([
  'user',
  'directory_user',
  'federated_user',
  'group',
  'membership',
  'expiring_membership',
  'role',
  'implied_role',
  'assignment',
  'credential',
  'application_credential',
  'trust',
  'token_key',
  'domain_config',
  'provider',
  'mapping',
  'protocol',
]);

const isLogin = ({ kind }: StoredRow): boolean => kind === 'password' || kind === 'user_cutoff';

export const lastChangeOf = ({ version }: StoredRow): Dot | undefined =>
  version?.changed ?? version?.created;

const reasonOf = ({ takes }: Histories) =>
  (({ all: 'conflict', revocations: 'former-home', none: 'restore' }) as const)[takes];

export function mergeHistories(histories: Histories): MergedHistories {
  const { home, peer } = histories;
  const merged = new MergedRows();
  const addresses = new Set([...home.rows.keys(), ...peer.rows.keys()]);
  for (const address of addresses) {
    const [ours, theirs] = [home, peer].map(({ rows }) => rows.get(address));
    if ([ours, theirs].some((stored) => stored !== undefined && isLogin(stored))) continue;
    mergeRow(merged, histories, { ours, theirs });
  }
  const [ourLogins, theirLogins] = [loginsOf(home), loginsOf(peer)];
  const users = new Set(merged.list().flatMap(({ kind, row }) => (kind === 'user' ? row.id : [])));
  const revokedUserIds = [...users].map(String).filter((id) =>
    mergeLogin(merged, histories, {
      ours: ourLogins.get(id) ?? noLogin,
      theirs: theirLogins.get(id) ?? noLogin,
    }),
  );
  merged.dropOrphans(addresses);
  merged.resolveDuplicates(home.rows);
  merged.dropOrphans(addresses);
  return { merged, revokedUserIds };
}

interface Pair<T> {
  readonly ours: T;
  readonly theirs: T;
}

/** The other side has seen the creation of `stored`, and has no row or another row in its place. */
function wasDeleted(side: Side, stored: StoredRow, other: StoredRow | undefined): boolean {
  const [created, replacement] = [stored.version?.created, other?.version?.created];
  const isSame = created?.branch === replacement?.branch && created?.seq === replacement?.seq;
  return !side.isNew(created) && !isSame;
}

function mergeRow(merged: MergedRows, histories: Histories, pair: Pair<StoredRow | undefined>) {
  const { home, peer, takes } = histories;
  let { ours, theirs } = pair;
  if (theirs !== undefined && wasDeleted(peer, theirs, pair.ours)) theirs = undefined;
  if (ours !== undefined && wasDeleted(home, ours, pair.theirs)) {
    if (takes === 'all' || (takes === 'revocations' && grants.has(ours.kind))) ours = undefined;
    else merged.discard(ours, 'deleted', reasonOf(histories));
  }
  if (ours !== undefined && theirs !== undefined) mergeChanges(merged, histories, { ours, theirs });
  else if (ours !== undefined) keepUnlessRevoked(merged, home, ours);
  else if (theirs !== undefined && takes === 'all') keepUnlessRevoked(merged, peer, theirs);
  else if (theirs !== undefined) merged.discard(theirs, 'created', reasonOf(histories));
}

function keepUnlessRevoked(merged: MergedRows, side: Side, stored: StoredRow): void {
  const { kind, version } = stored;
  const isRevoked = side.isRevoked(version?.created) || side.isRevoked(version?.changed);
  if (!isRevoked || !grants.has(kind)) {
    merged.keep(stored);
    return;
  }
  // An operator can enable a user again, with everything that refers to its ID.
  if (kind === 'user') merged.rewrite(stored, { enabled: 0 });
  merged.discard(stored, 'created', 'revoked-credential');
}

function mergeChanges(merged: MergedRows, histories: Histories, { ours, theirs }: Pair<StoredRow>) {
  const { home, peer, takes } = histories;
  const { kind } = ours;
  const stateOf = (side: Side, stored: StoredRow) => ({
    stored,
    isNew: side.isNew(lastChangeOf(stored)),
    isRevoked: grants.has(kind) && side.isRevoked(lastChangeOf(stored)),
  });
  const [our, their] = [stateOf(home, ours), stateOf(peer, theirs)];
  // A credential's new secret revokes the old secret.
  const isTaken = takes === 'all' || (takes === 'revocations' && kind === 'credential');
  const theyWin = our.isNew ? our.isRevoked : their.isNew && !their.isRevoked && isTaken;
  const [winner, loser] = theyWin ? [their, our] : [our, their];
  const stricter =
    loser.isNew && takes !== 'none' ? restrictionsOf(loser.stored, winner.stored) : {};
  if (Object.keys(stricter).length > 0 || our.isRevoked) merged.rewrite(winner.stored, stricter);
  else merged.keep(winner.stored);
  if (
    loser.isNew &&
    contentOf(loser.stored.row) !== contentOf({ ...winner.stored.row, ...stricter })
  )
    merged.discard(
      loser.stored,
      'changed',
      loser.isRevoked ? 'revoked-credential' : reasonOf(histories),
    );
}

/** The columns in which the losing row gives less access than the winning row. */
function restrictionsOf({ kind, row }: StoredRow, winner: StoredRow): Row {
  if (kind === 'credential' && row.type === suspendedKeyType && winner.row.type === 'ec2')
    return { type: suspendedKeyType };
  const isSwitched = kind === 'user' || kind === 'project' || kind === 'provider';
  const column = isSwitched ? 'enabled' : 'remaining_uses';
  const [value, other] = [row[column], winner.row[column]];
  return typeof value === 'number' && value < Number(other) ? { [column]: value } : {};
}

/** A user's passwords, newest first, and cutoff. */
export interface Login {
  readonly passwords: readonly StoredRow[];
  readonly cutoff: StoredRow | undefined;
}

const noLogin: Login = { passwords: [], cutoff: undefined };

export function loginsOf({ rows }: Pick<Side, 'rows'>): Map<string, Login> {
  const byUser = Map.groupBy([...rows.values()].filter(isLogin), ({ row }) => String(row.user_id));
  const loginOf = (all: readonly StoredRow[]): Login => ({
    passwords: all
      .filter(({ kind }) => kind === 'password')
      .sort((a, b) => Number(b.row.created_at_us) - Number(a.row.created_at_us)),
    cutoff: all.find(({ kind }) => kind === 'user_cutoff'),
  });
  return new Map([...byUser].map(([id, all]) => [id, loginOf(all)]));
}

/** A password that either side has replaced never returns. True if all tokens must end. */
function mergeLogin(merged: MergedRows, histories: Histories, { ours, theirs }: Pair<Login>) {
  const { home, peer, takes } = histories;
  const [our, their] = [ours.passwords[0], theirs.passwords[0]];
  const isSame = our?.key === their?.key;
  const holds = (side: Side, password: StoredRow | undefined) =>
    isSame ||
    (!!password && side.isNew(lastChangeOf(password)) && !side.isRevoked(lastChangeOf(password)));
  const winner =
    takes === 'none' || holds(home, our) ? ours : holds(peer, their) ? theirs : noLogin;
  for (const password of winner.passwords) merged.keep(password);
  let isDropped = false;
  for (const [side, password] of [[home, our] as const, [peer, their] as const]) {
    if (isSame || password === undefined || password === winner.passwords[0]) continue;
    if (!side.isNew(lastChangeOf(password))) continue;
    isDropped = true;
    const isRevoked = side.isRevoked(lastChangeOf(password));
    merged.discard(password, 'changed', isRevoked ? 'revoked-credential' : reasonOf(histories));
  }
  const hasRevoked = (side: Side, { cutoff }: Login) =>
    cutoff !== undefined && side.isNew(lastChangeOf(cutoff));
  const isTaken = takes !== 'none' && hasRevoked(peer, theirs);
  const isLater =
    Number(theirs.cutoff?.row.issued_before_us) > Number(ours.cutoff?.row.issued_before_us ?? 0);
  const cutoff = isTaken && isLater ? theirs.cutoff : ours.cutoff;
  if (cutoff !== undefined) merged.keep(cutoff);
  return takes !== 'none' && (isDropped || (isTaken && hasRevoked(home, ours)));
}
