/**
 * Keeps revocations through a restore of the database. The devices hold the latest state of every
 * row that gives access, and `replay` makes a restored row at least as strict. A deleted user or
 * project comes back disabled, and a deleted key suspended, so that a restore can still undo a
 * mistaken deletion, but only by a further command.
 *
 * Invariant: after a restore, `replay` runs before `store`, which would overwrite the evidence.
 */
import { inParallel, isoMicros } from '#common';
import { deleteRows, findRow, findRows, insertRows, updateRows } from '#core/state';
import { findEnrolment, reinstateEnrolment } from './authenticate/second-factor.ts';
import type { IdentityCore, Tx } from './core.ts';
import type { Fact, FactEntry, FactKind } from './facts/facts.ts';
import { allFacts, epochsLogged, factsChangedSince, storedEpoch } from './facts/stored-facts.ts';
import { objectIn } from './json-object.ts';
import {
  keyPairOf,
  keyTypes,
  purposeOf,
  type StoredKeyPair,
  secretOf,
  suspendedKeyType,
  withSuspender,
} from './rules/s3-keys.ts';
import type { CredentialRow, PasswordRow } from './tables.ts';

/** docs/formats/control-record.md */
export interface RevocationStore {
  find(id: string): Promise<{ readonly sealed?: string; readonly epoch?: number } | undefined>;
  put(id: string, value: { readonly sealed?: string; readonly epoch?: number }): Promise<void>;
  ids(): AsyncIterable<string>;
}

export interface Replayed {
  readonly resource: 'user' | 'project' | 'group' | 'key';
  readonly id: string;
  readonly result: string;
}

const logged = [
  ...['user', 'project', 'credential', 'application_credential', 'trust'],
  ...['assignment', 'membership', 'password', 'user_cutoff'],
] as const satisfies readonly FactKind[];
type Logged = (typeof logged)[number];

type LoggedUser = Fact<'user'> & { readonly second_factor?: readonly CredentialRow[] };

const cursorId = 'epoch';
const inFlightMax = 8;
const isLogged = (kind: string): kind is Logged => logged.some((one) => one === kind);
const recordPurposeOf = (id: string) => `revocation ${id}`;

export class RevocationLog {
  /** What `replay` has changed, until the recovery's review takes the list. */
  readonly replayed: Replayed[] = [];
  private readonly core: IdentityCore;
  private readonly records: RevocationStore;
  private epoch: number | undefined;

  constructor(core: IdentityCore, records: RevocationStore) {
    this.core = core;
    this.records = records;
  }

  /** Stores the rows that have changed since the last call. */
  async store(): Promise<void> {
    const { db } = this.core;
    if (this.epoch === this.core.epoch) return;
    const epoch = await storedEpoch(db);
    const since = this.epoch ?? (await this.records.find(cursorId))?.epoch ?? 0;
    const changed = await factsChangedSince(db, Math.min(since, epoch));
    const earlier = epoch - since < epochsLogged ? [] : await allFacts(db);
    const entries = [
      ...earlier,
      ...changed.filter(([, , rows]) => !earlier.length || !rows.length),
    ];
    const wanted = entries.filter(([kind]) => isLogged(kind));
    await inParallel(wanted, inFlightMax, (entry) => this.put(entry));
    if (wanted.length > 0) await this.records.put(cursorId, { epoch });
    this.epoch = epoch;
  }

  /**
   * Idempotent. In a joined region only the home replays, and the other regions follow the home.
   */
  async replay(): Promise<void> {
    const { core } = this;
    if (!(await core.isHome())) return;
    const stored = new Map<string, readonly object[]>();
    await inParallel(await Array.fromAsync(this.records.ids()), inFlightMax, async (id) => {
      const { sealed } = (await this.records.find(id)) ?? {};
      const rows = sealed === undefined ? undefined : this.open(id, sealed);
      if (rows !== undefined) stored.set(id, rows);
    });
    const before = await storedEpoch(core.db);
    const { lines, kept } = await core.change(async (transaction) => {
      const replay = new Replay(core, transaction, stored);
      await replay.run();
      return replay;
    });
    this.replayed.push(...lines);
    for (const [kind, key] of kept) await this.put([kind, key, await core.facts.find(kind, [key])]);
    this.epoch = Math.min(this.epoch ?? before, before);
  }

  private async put([kind, key, facts]: FactEntry): Promise<void> {
    const { db, sealer } = this.core;
    // The facts lack the password's hash and the second factor.
    const second_factor = kind === 'user' ? await findEnrolment(db, key) : undefined;
    const rows =
      kind === 'password'
        ? await findRows(db, 'identity_password', { user_id: key })
        : facts.map((fact) => ({ ...fact, second_factor }));
    const id = `${kind}/${key}`;
    await this.records.put(id, { sealed: sealer.seal(recordPurposeOf(id), JSON.stringify(rows)) });
  }

  /** Undefined for a record of a database that was lost with its sealing key. */
  private open(id: string, sealed: string): readonly object[] | undefined {
    try {
      return JSON.parse(this.core.sealer.open(recordPurposeOf(id), sealed));
    } catch (err) {
      this.core.log.warn({ err, id }, 'a stored revocation cannot be decrypted, and is skipped');
      return undefined;
    }
  }
}

/** One transaction of `replay`. */
class Replay {
  readonly lines: Replayed[] = [];
  /**
   * Rows that were deleted only with a deleted user or project, and that return with that user or
   * project.
   */
  readonly kept: [Logged, string][] = [];
  private readonly core: IdentityCore;
  private readonly db: Tx;
  private readonly stored: ReadonlyMap<string, readonly object[]>;

  constructor(core: IdentityCore, db: Tx, stored: ReadonlyMap<string, readonly object[]>) {
    this.core = core;
    this.db = db;
    this.stored = stored;
  }

  async run(): Promise<void> {
    for (const [id, rows] of this.stored) {
      const [kind, key] = [id.slice(0, id.indexOf('/')), id.slice(id.indexOf('/') + 1)];
      // The rows are authenticated, so `put` wrote them for this kind.
      if (isLogged(kind)) await this[kind](key, rows as never);
    }
  }

  async user(id: string, [now]: readonly LoggedUser[]): Promise<void> {
    const row = await findRow(this.db, 'identity_user', { id });
    const rows = now?.second_factor;
    if (row && rows && (await reinstateEnrolment(this.core, this.db, { user: row, rows })))
      this.note(id, 'keeps the second factor and the recovery codes as they were after the backup');
    if (row?.enabled !== 1 || now?.enabled === 1) return;
    await updateRows(this.db, 'identity_user', { id }, { enabled: 0 });
    await this.core.revokeUser(this.db, id);
    const result = `${row.name} was ${now ? 'disabled' : 'deleted'} after the backup, and is disabled. To undo that: pileus user enable ${id}`;
    this.lines.push({ resource: 'user', id, result });
  }

  async project(id: string, [now]: readonly Fact<'project'>[]): Promise<void> {
    const row = await findRow(this.db, 'identity_project', { id });
    if (row?.enabled !== 1 || now?.enabled === 1) return;
    await updateRows(this.db, 'identity_project', { id }, { enabled: 0 });
    const noun = row.is_domain === 1 ? 'domain' : 'project';
    const result = `${row.name} was ${now ? 'disabled' : 'deleted'} after the backup, and is disabled. To undo that: openstack ${noun} set --enable ${id}`;
    this.lines.push({ resource: 'project', id, result });
  }

  async credential(hash: string, [now]: readonly Fact<'credential'>[]): Promise<void> {
    const row = await findRow(this.db, 'identity_credential', { access_hash: hash });
    const pair = row && keyTypes.includes(row.type) ? keyPairOf(this.core, row) : undefined;
    if (row === undefined || pair === undefined) return;
    const how = now === undefined ? 'deleted' : await this.follow(row, pair, now);
    if (how === undefined || row.type !== 'ec2') return;
    const suspended = { type: suspendedKeyType, extra: withSuspender(row.extra, undefined) };
    await updateRows(this.db, 'identity_credential', { id: row.id }, suspended);
    const result = `was ${how} after the backup, and is suspended. To undo that: pileus user key resume ${pair.accessKey}`;
    this.lines.push({ resource: 'key', id: pair.accessKey, result });
  }

  /** Gives the key its later expiry, if that is sooner. Returns any other change of the key. */
  private async follow(row: CredentialRow, pair: StoredKeyPair, now: Fact<'credential'>) {
    const later = keyPairOf(this.core, now);
    if (later?.secretKey !== pair.secretKey) return 'replaced';
    if (now.project_id !== row.project_id) return 'moved to another project';
    if (now.user_id !== row.user_id) return 'moved to another user';
    const { expiresAtUs = Infinity } = later;
    if (expiresAtUs < (pair.expiresAtUs ?? Infinity)) {
      const blob = { ...objectIn(secretOf(this.core, row)), expires_at: isoMicros(expiresAtUs) };
      const sealed_blob = this.core.sealer.seal(purposeOf(row.id), JSON.stringify(blob));
      await updateRows(this.db, 'identity_credential', { id: row.id }, { sealed_blob });
      const result = 'keeps the expiry that was set after the backup';
      this.lines.push({ resource: 'key', id: pair.accessKey, result });
    }
    return now.type === 'ec2' ? undefined : 'suspended';
  }

  async application_credential(id: string, now: readonly object[]): Promise<void> {
    const row = await findRow(this.db, 'identity_application_credential', { id });
    if (row === undefined || now.length > 0) return;
    if (this.keeps(['application_credential', id], row.user_id, row.project_id)) return;
    await deleteRows(this.db, 'identity_application_credential', { id });
    this.note(row.user_id, `the application credential ${row.name} is deleted again`);
  }

  async trust(id: string, now: readonly object[]): Promise<void> {
    const row = await findRow(this.db, 'identity_trust', { id });
    if (row === undefined || now.length > 0) return;
    if (this.keeps(['trust', id], row.trustor_user_id, row.trustee_user_id, row.project_id)) return;
    await deleteRows(this.db, 'identity_trust', { id });
    this.note(row.trustor_user_id, `the trust ${id} is deleted again`);
  }

  async assignment(actor: string, now: readonly Fact<'assignment'>[]): Promise<void> {
    const textOf = (one: Fact<'assignment'>) => [one.target_id, one.role_id, one.inherited].join();
    const held = new Set(now.map(textOf));
    for (const row of await findRows(this.db, 'identity_assignment', { actor_id: actor })) {
      if (held.has(textOf(row)) || this.keeps(['assignment', actor], actor, row.target_id))
        continue;
      await deleteRows(this.db, 'identity_assignment', row);
      const role = await findRow(this.db, 'identity_role', { id: row.role_id });
      const result = `the role ${role?.name} in ${row.target_type} ${row.target_id} is removed again`;
      this.lines.push({ resource: row.actor_type, id: actor, result });
    }
  }

  async membership(user: string, now: readonly Fact<'membership'>[]): Promise<void> {
    for (const row of await findRows(this.db, 'identity_membership', { user_id: user })) {
      const isHeld = now.some(({ group_id }) => group_id === row.group_id);
      if (isHeld || this.keeps(['membership', user], user)) continue;
      await deleteRows(this.db, 'identity_membership', row);
      this.note(user, `is removed from group ${row.group_id} again`);
    }
  }

  async password(user: string, now: readonly PasswordRow[]): Promise<void> {
    const rows = await findRows(this.db, 'identity_password', { user_id: user });
    const newestUs = (all: readonly PasswordRow[]) =>
      Math.max(...all.map((one) => one.created_at_us));
    if (rows.length === 0 || newestUs(now) <= newestUs(rows)) return;
    await deleteRows(this.db, 'identity_password', { user_id: user });
    for (const row of now) await insertRows(this.db, 'identity_password', row);
    this.note(user, 'keeps the password that was set after the backup');
  }

  async user_cutoff(user: string, [now]: readonly Fact<'user_cutoff'>[]): Promise<void> {
    if (now === undefined || !(await findRow(this.db, 'identity_user', { id: user }))) return;
    const row = await findRow(this.db, 'identity_user_cutoff', { user_id: user });
    if ((row?.issued_before_us ?? 0) >= now.issued_before_us) return;
    await deleteRows(this.db, 'identity_user_cutoff', { user_id: user });
    await insertRows(this.db, 'identity_user_cutoff', now);
  }

  /** True if one of the users or projects was deleted, and is now disabled instead. */
  private keeps(entry: [Logged, string], ...ids: readonly (string | null)[]): boolean {
    const isKept = ids.some((id) =>
      ['user', 'project'].some((kind) => this.stored.get(`${kind}/${id}`)?.length === 0),
    );
    if (isKept) this.kept.push(entry);
    return isKept;
  }

  private note(id: string, result: string): void {
    this.lines.push({ resource: 'user', id, result });
  }
}
