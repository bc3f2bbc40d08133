/**
 * A user's second factor: a credential of type `totp`, Keystone's MFA rules that demand it, and a
 * credential with the hashes of the recovery codes. A recovery code takes the place of a passcode.
 */
import { hash } from 'node:crypto';
import { deleteRows, findRow, findRows, insertRows, updateRows } from '#core/state';
import type { IdentityCore, Tx } from '../core.ts';
import { identityFailure } from '../failures.ts';
import { factorRulesOf } from '../resources/actors/user-options.ts';
import { parseExtra } from '../resources/fields.ts';
import { users } from '../resources/rows.ts';
import { assignmentsOfUser } from '../rules/roles.ts';
import { purposeOf, secretOf } from '../rules/s3-keys.ts';
import type { CredentialRow, UserRow } from '../tables.ts';
import { findWindow, randomBase32 } from './totp.ts';

const recoveryType = 'totp-recovery';
export const factorTypes = ['totp', recoveryType];
const recoveryCodeCount = 10;
const recoveryCodeLength = 16;
/** Programs keep their application credentials. */
const rules = [['password', 'totp'], ['application_credential']];

type Verdict = 'right' | 'used' | 'wrong';

export interface FactorOffer {
  readonly secret: string;
  /** What an authenticator app reads from the QR code. */
  readonly uri: string;
}

export class SecondFactors {
  private readonly core: IdentityCore;
  /** The credential and the window of each user's latest accepted passcodes. */
  private readonly spent = new Map<string, readonly string[]>();

  constructor(core: IdentityCore) {
    this.core = core;
  }

  /** Stores nothing, so an enrolment that is abandoned locks nobody out. */
  async offer(userId: string): Promise<FactorOffer> {
    const user = await this.unenrolled(this.core.db, userId);
    const secret = randomBase32(this.core.random, 32);
    const uri = `otpauth://totp/Pileus:${encodeURIComponent(user.name)}?secret=${secret}&issuer=Pileus`;
    return { secret, uri };
  }

  /**
   * Returns the recovery codes. The user's tokens end, as they needed only the password. The cutoff
   * stays, so that stacks and alarms keep their delegations.
   */
  async enrol(userId: string, secret: string): Promise<string[]> {
    const { core } = this;
    const codes = Array.from({ length: recoveryCodeCount }, () =>
      randomBase32(core.random, recoveryCodeLength),
    );
    await core.change(async (transaction) => {
      const user = await this.unenrolled(transaction, userId);
      await deleteRows(transaction, 'identity_credential', { user_id: userId, type: recoveryType });
      const blobs = { totp: secret, [recoveryType]: codes.map(digestOf).join(' ') };
      for (const [type, blob] of Object.entries(blobs)) {
        const id = core.newId();
        await insertRows(transaction, 'identity_credential', {
          ...{ id, type, user_id: userId, project_id: null, extra: '{}', access_hash: null },
          sealed_blob: core.sealer.seal(purposeOf(id), blob),
        });
      }
      await setRules(transaction, user, rules);
      await revokeTokens(core, transaction, userId);
    });
    return codes.map((code) => code.toLowerCase().replace(/.{4}(?=.)/g, '$&-'));
  }

  /** Also removes a factor and rules that were set through Keystone's API. */
  remove(userId: string): Promise<void> {
    return this.core.change(async (transaction) => {
      await deleteFactor(transaction, userId);
      await setRules(transaction, await users.get(transaction, userId), undefined);
    });
  }

  /**
   * A passcode of an enrolment is right only once (RFC 6238, 5.2). A factor that was set through
   * Keystone's API accepts it again, as Keystone does.
   */
  async spendPasscode(rows: readonly CredentialRow[], passcode: string): Promise<Verdict> {
    const { core } = this;
    const windows = rows.map((row) => findWindow(core, secretOf(core, row), passcode));
    const at = windows.findIndex((window) => window !== undefined);
    const row = rows[at];
    if (row === undefined) return 'wrong';
    if ((await findEnrolment(core.db, row.user_id)) === undefined) return 'right';
    const [use, earlier] = [`${row.id} ${windows[at]}`, this.spent.get(row.user_id) ?? []];
    if (earlier.includes(use)) return 'used';
    this.spent.set(row.user_id, [use, ...earlier].slice(0, core.settings.totpWindowsBefore + 1));
    return 'right';
  }

  /** True if the text was an unused recovery code of the user. The code is then used up. */
  async spendRecoveryCode(userId: string, text: string): Promise<boolean> {
    const { core } = this;
    const digest = digestOf(text.toUpperCase().replace(/[\s-]/g, ''));
    const find = async (db: Tx | IdentityCore['db']) =>
      (await findRows(db, 'identity_credential', { user_id: userId, type: recoveryType })).find(
        (row) => secretOf(core, row).split(' ').includes(digest),
      );
    // A wrong guess must not cost a transaction.
    if ((await find(core.db)) === undefined) return false;
    return await core.change(async (transaction) => {
      const row = await find(transaction);
      if (row === undefined) return false;
      const rest = secretOf(core, row)
        .split(' ')
        .filter((one) => one !== digest);
      const sealed_blob = core.sealer.seal(purposeOf(row.id), rest.join(' '));
      await updateRows(transaction, 'identity_credential', { id: row.id }, { sealed_blob });
      await writeUser(transaction, await users.get(transaction, userId));
      return true;
    });
  }

  async isEnrolled(userId: string, db: Tx | IdentityCore['db'] = this.core.db): Promise<boolean> {
    return (
      (await findRow(db, 'identity_credential', { user_id: userId, type: 'totp' })) !== undefined
    );
  }

  /** Whether the settings demand a second factor: the user has the role `admin` anywhere. */
  async isRequiredOf(userId: string): Promise<boolean> {
    const { settings, db, facts } = this.core;
    if (!settings.administratorsNeedSecondFactor) return false;
    const admin = await findRow(db, 'identity_role', { name: 'admin', domain_id: '' }, ['id']);
    return (await assignmentsOfUser(facts, userId)).some(({ role_id }) => role_id === admin?.id);
  }

  /** A caller with only the password must not replace a factor, or rules that demand a factor. */
  private async unenrolled(db: Tx | IdentityCore['db'], userId: string): Promise<UserRow> {
    const user = await users.get(db, userId);
    if (factorRulesOf(user).length > 0 || (await this.isEnrolled(userId, db)))
      throw identityFailure('second-factor-exists', { user: user.name });
    return user;
  }
}

const revokeTokens = (core: IdentityCore, transaction: Tx, userId: string) =>
  core.revoke(transaction, {
    userId,
    issuedBeforeUs: core.revocations.issueTimeUs(userId, core.clock),
  });

/** A code has 80 random bits, so a fast hash is enough. */
const digestOf = (code: string): string => hash('sha256', code);

async function setRules(transaction: Tx, user: UserRow, given: string[][] | undefined) {
  const {
    multi_factor_auth_rules: _,
    multi_factor_auth_enabled: __,
    ...others
  } = parseExtra(user.options);
  const mfa = given && { multi_factor_auth_enabled: true, multi_factor_auth_rules: given };
  const options = JSON.stringify({ ...others, ...mfa });
  await writeUser(transaction, { ...user, options });
}

/** Writing the name puts the user into the change log, which the revocation log reads. */
async function writeUser(transaction: Tx, { id, name, options }: UserRow) {
  await updateRows(transaction, 'identity_user', { id }, { name, options });
}

async function deleteFactor(transaction: Tx, userId: string) {
  for (const type of factorTypes)
    await deleteRows(transaction, 'identity_credential', { user_id: userId, type });
}

/** The credentials of an enrolment that is in force. Undefined for any other kind of factor. */
export async function findEnrolment(
  db: Tx | IdentityCore['db'],
  userId: string,
): Promise<CredentialRow[] | undefined> {
  const all = await findRows(db, 'identity_credential', { user_id: userId });
  if (!factorTypes.every((type) => all.some((row) => row.type === type))) return undefined;
  const user = await users.find(db, userId);
  if (user === undefined || factorRulesOf(user).length === 0) return undefined;
  return all.filter(({ type }) => factorTypes.includes(type));
}

/**
 * Puts back what `findEnrolment` has returned. False if the user already has exactly that
 * enrolment.
 */
export async function reinstateEnrolment(
  core: IdentityCore,
  transaction: Tx,
  { user, rows }: { readonly user: UserRow; readonly rows: readonly CredentialRow[] },
): Promise<boolean> {
  const present = (await findEnrolment(transaction, user.id)) ?? [];
  const blobs = new Set(present.map((row) => row.sealed_blob));
  if (rows.every((row) => blobs.has(row.sealed_blob))) return false;
  await deleteFactor(transaction, user.id);
  for (const row of rows) await insertRows(transaction, 'identity_credential', row);
  if (factorRulesOf(user).length === 0) await setRules(transaction, user, rules);
  await revokeTokens(core, transaction, user.id);
  return true;
}
