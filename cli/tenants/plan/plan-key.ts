/** The change of one access key. */
import { randomSecret, systemRandom } from '#common/random';
import { type Key, keyFields, projectKeyFields, type User } from '../file/declarations.ts';
import { Mistake } from '../file/yaml-document.ts';
import { secretOf } from '../read-cloud.ts';
import { type Change, inSequence, type Make } from './order.ts';
import type { Plan } from './plan.ts';

export interface UserSubject {
  readonly name: string;
  /** The project of an IAM user. */
  readonly iam: string | undefined;
  /** The user, as commands name it. */
  readonly reference: string;
  readonly wanted: User | undefined;
  readonly present: User | undefined;
}

interface KeySubject extends UserSubject {
  readonly key: string;
  /** The file's fields, with the project that the key opens afterwards. */
  readonly terms: Key;
  /** The secret, unless it is in force. */
  readonly secret: string | undefined;
  readonly changed: Key;
}

const { name: keyName, expires, suspended } = keyFields;
const fields = { name: keyName, expires, suspended, project: projectKeyFields.project };

/** The projects in which the user has a role afterwards. */
export const rolesOf = (wanted: User | undefined, present: User | undefined): string[] =>
  [...new Map([...(present?.roles ?? []), ...(wanted?.roles ?? [])])].flatMap(([project, role]) =>
    role === null ? [] : project,
  );

const losesRole = ({ prunes }: Plan, { wanted, present }: UserSubject, project = ''): boolean =>
  present?.roles?.has(project) === true &&
  (wanted?.roles?.has(project) ? wanted.roles.get(project) === null : prunes);

export function planKey(plan: Plan, user: UserSubject, key: string, wanted: Key): void {
  const present = user.present?.keys?.get(key);
  if (wanted.secretEnv && wanted.secretFile)
    plan.refuse(wanted, 'secretFile', 'give either secretEnv or secretFile');
  const project = projectOf(plan, user, key);
  const terms = { ...wanted, project };
  const { changed, details, asks } = plan.compare(fields, present ? terms : wanted, present);
  if (present && changed.project !== undefined) asks.push(`its clients get project ${project}`);
  const secret = plan.cloud.matching.has(wanted) ? undefined : secretOf(wanted);
  if (present && secret !== undefined) {
    details.push('a new secret');
    asks.push('clients with the former secret are refused');
  }
  if (present !== undefined && details.length === 0) return;
  const subject = { ...user, key, terms, secret, changed };
  const isUnknown = present === undefined && secret === undefined;
  plan.changes.push({
    ...{ action: present ? 'change' : 'create', kind: 'key', details, asks },
    name: `${key} of ${user.reference}`,
    warning: isUnknown
      ? 'nobody can use it until secretEnv or secretFile gives it a secret'
      : undefined,
    ...(present ? changing(plan, subject, present) : creating(plan, subject)),
  });
}

function projectOf(plan: Plan, user: UserSubject, key: string): string | undefined {
  const [wanted, present] = [user.wanted, user.present].map((one) => one?.keys?.get(key));
  const [only, other] = rolesOf(user.wanted, user.wanted?.roles?.size ? undefined : user.present);
  const byDefault = user.iam ?? (other ? undefined : only);
  const moved = losesRole(plan, user, present?.project) ? byDefault : undefined;
  const project = wanted?.project ?? moved ?? present?.project ?? byDefault;
  if (project === undefined)
    plan.refuse(
      user.wanted?.keys,
      key,
      `the key ${key} needs a project, since ${user.name} has not exactly one role`,
    );
  else if (!plan.hasProject(project))
    plan.refuse(wanted, 'project', `there is no project ${project}. Add it under projects`);
  return project;
}

const setting =
  ({ name, iam, key }: KeySubject, change: object): Make =>
  (call) =>
    call('tenant-key-set', { name, iam, key, ...change });

const suspension = ({ key, changed }: KeySubject): Make | undefined =>
  changed.suspended ? (call) => call('user-key-suspend', { key }) : undefined;

/** Without its secret, a key gets a secret that nobody knows. */
function creating(plan: Plan, subject: KeySubject): Pick<Change, 'steps'> {
  const { terms, secret, wanted, present } = subject;
  const all = { project: terms.project, keyName: terms.name, expiresAtMs: terms.expires };
  const reserve = inSequence(setting(subject, all), suspension(subject));
  const widen = setting(subject, { ...all, secret });
  // If the cloud refuses the key, its predecessor must not have been removed.
  const succeeds = plan.prunes && present?.keys?.keys().some((one) => !wanted?.keys?.has(one));
  if (succeeds) return { steps: { prepare: reserve, widen } };
  return { steps: { widen: terms.suspended ? inSequence(reserve, widen) : widen } };
}

function changing(
  plan: Plan,
  subject: KeySubject,
  present: Key,
): Pick<Change, 'steps' | 'interim'> {
  const { key, terms, secret, changed, reference: user } = subject;
  const isSooner = (changed.expires ?? Infinity) < (present.expires ?? Infinity);
  const move = changed.project === undefined ? undefined : stageOfMove(plan, subject, present);
  const at = (stage: 'narrow' | 'pivot' | 'widen', change: object) => {
    const all = { ...change, project: move === stage ? terms.project : undefined };
    return Object.values(all).some((one) => one !== undefined) ? setting(subject, all) : undefined;
  };
  const expiry = { expiresAtMs: changed.expires };
  const narrow = at('narrow', { keyName: changed.name, ...(isSooner && expiry) });
  const pivots = secret !== undefined || move === 'pivot';
  const cause = `the key ${key} moves to another project while a bucket policy changes. Give its secret, or make the two changes in separate runs`;
  const make = secretOf(terms)
    ? setting(subject, { secret: randomSecret(systemRandom, 30) })
    : new Mistake(plan.file.lineOf(subject.wanted?.keys, key), cause);
  return {
    steps: {
      narrow: narrow || changed.suspended ? inSequence(suspension(subject), narrow) : undefined,
      pivot: pivots ? at('pivot', { secret: secretOf(terms) }) : undefined,
      widen: at('widen', isSooner ? {} : expiry),
    },
    interim: { user, make },
  };
}

/** A key opens nothing while its user has no role in its project. */
function stageOfMove(plan: Plan, subject: KeySubject, present: Key) {
  if (!subject.present?.roles?.has(subject.terms.project ?? '')) return 'narrow';
  return losesRole(plan, subject, present.project) ? 'widen' : 'pivot';
}
