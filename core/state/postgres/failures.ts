/** Translates SQLSTATE codes: https://www.postgresql.org/docs/15/errcodes-appendix.html */
import pg from 'pg';
import { Failure, type FailureKind, isFailure, messageOf, systemCodeOf } from '#common';

/** The transaction conflicted with another one and can be retried. */
export const contendedCode = 'state-contended';
export const readOnlyCode = 'state-read-only';

type Meaning = readonly [kind: FailureKind, code: string, remedy: string];

const contended: Meaning = ['busy', contendedCode, 'Retry the request'];
const expired: Meaning = [
  'busy',
  'transaction-expired',
  'Retry, and check the load of the database server',
];
const badText: Meaning = ['invalid', 'bad-text', 'Use UTF-8 text without NUL characters'];
const away: Meaning = ['unreachable', 'state-away', 'Check the database server and state.url'];
const untrusted: Meaning = [
  'unreachable',
  'state-away',
  "Add sslrootcert=CA_FILE to state.url and use the certificate's host name, or set sslmode=no-verify",
];
const badLogin: Meaning = [
  'denied',
  'state-denied',
  'Check the user and sslmode in state.url, the password in ~/.pgpass, and pg_hba.conf',
];
const noPrivilege: Meaning = [
  'denied',
  'state-denied',
  'Make the user in state.url the owner of the database and its tables (ALTER DATABASE … OWNER TO …)',
];
/** A standby refuses writes until it is promoted, so operations must wait and not roll back. */
const standby: Meaning = [
  'busy',
  readOnlyCode,
  'Promote the standby, or point state.url at the primary',
];
const bug: Meaning = ['bug', 'bad-statement', 'Report this as a bug'];

/** By SQLSTATE, or by its class (the first two characters). */
const meanings: Readonly<Record<string, Meaning>> = {
  '08': away,
  '22021': badText,
  '22P05': badText,
  '23503': ['conflict', 'foreign-key-violation', 'Check the related resources and retry'],
  '23505': ['conflict', 'unique-violation', 'Use another name or ID'],
  '25006': standby,
  '25P03': expired,
  '25P04': expired,
  '28': badLogin,
  '3D000': ['missing', 'state-missing', 'Create it with createdb, or correct state.url'],
  '3F000': noPrivilege,
  '40001': contended,
  '40P01': contended,
  '42501': noPrivilege,
  '53': ['busy', 'state-overloaded', "Raise the database server's limit"],
  '53100': ['busy', 'disk-full', 'Free disk space on the database server'],
  '55P03': contended,
  '57': away,
  '57014': expired,
  XX: ['corrupt', 'state-corrupt', "Check the database server's log"],
};

/** A migration has changed the columns that a prepared statement returns. */
export const isStalePlan = (error: unknown): boolean =>
  error instanceof pg.DatabaseError &&
  error.code === '0A000' &&
  error.routine === 'RevalidateCachedQuery';

/** SQLSTATE 0A000 has many causes, and messages are localized; the routine tells them apart. */
const isSerializableOnStandby = (error: unknown): boolean =>
  error instanceof pg.DatabaseError &&
  error.code === '0A000' &&
  error.routine === 'call_enum_check_hook';

export function statementFailure(error: unknown): Failure {
  if (isStalePlan(error)) return translate(error, contended);
  if (isSerializableOnStandby(error)) return translate(error, standby);
  // pg reports a lost connection without a code.
  const isLost =
    !(error instanceof pg.DatabaseError) &&
    (systemCodeOf(error) !== undefined || /connection|terminat/i.test(messageOf(error)));
  return translate(error, isLost ? away : bug);
}

export function connectionFailure(error: unknown): Failure {
  const reason = messageOf(error);
  if (/certificate/i.test(reason)) return translate(error, untrusted);
  return translate(error, /password/i.test(reason) ? badLogin : away);
}

export const unreplicatedCommit = (): Failure =>
  new Failure(
    'unreachable',
    'state-away',
    'PostgreSQL: no standby confirmed the commit, so a failover may undo it. Check the standbys and retry',
  );

function translate(error: unknown, fallback: Meaning): Failure {
  if (isFailure(error)) return error;
  const sqlstate = error instanceof pg.DatabaseError ? error.code : undefined;
  const [kind, code, remedy] =
    meanings[sqlstate ?? ''] ?? meanings[sqlstate?.slice(0, 2) ?? ''] ?? fallback;
  // Users see the errors of their operations, so the server's address stays in the cause.
  const hasAddress =
    error instanceof Error && ['address', 'hostname', 'errors'].some((key) => key in error);
  const reason = hasAddress ? `cannot connect (${Reflect.get(error, 'code')})` : messageOf(error);
  return new Failure(kind, code, `PostgreSQL: ${reason}. ${remedy}`, {
    facts: { sqlstate },
    cause: error,
  });
}
