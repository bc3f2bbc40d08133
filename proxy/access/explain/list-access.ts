/**
 * Lists who can do what in a bucket, by asking `decide` about each subject. A statement that
 * decides none of those questions, because of its principal, actions or conditions, is listed as
 * written.
 */
import { type Clock, Pacer } from '#common';
import { type Container, versioningOf } from '#objects';
import { rightsOf, withStatements } from '../../s3/access/bucket-rights.ts';
import { MatchBudget, overlapsPrefix } from '../../s3/access/glob.ts';
import type { Statement } from '../../s3/access/policy-types.ts';
import { contextOf } from '../../s3/access/request-context.ts';
import type { Action } from '../action-table.ts';
import type { Principal } from '../caller.ts';
import { decide } from '../decide.ts';
import type { Decision } from '../decision.ts';
import { statementsOf } from '../policy-views.ts';
import { describeDecision, describeReason, describeStatement } from './describe.ts';
import { generalSubjects, type Subject, type Who } from './subjects.ts';

const abilities = {
  list: 's3:ListBucket',
  read: 's3:GetObject',
  write: 's3:PutObject',
  delete: 's3:DeleteObject',
  'read-versions': 's3:GetObjectVersion',
  'delete-versions': 's3:DeleteObjectVersion',
  'change-policy': 's3:PutBucketPolicy',
} as const;

export interface AccessRow {
  readonly who: readonly Who[];
  readonly effect: 'allow' | 'deny';
  /** The names of `abilities`, or a statement's actions as written. */
  readonly actions: readonly string[];
  /** The prefixes or patterns of the keys to which the access is limited. Empty for all. */
  readonly objects: readonly string[];
  readonly why: string;
}

export interface Circumstances {
  readonly nowMs: number;
  readonly address?: string | undefined;
  readonly isSecure?: boolean | undefined;
  /** The prefix of a listing. */
  readonly prefix?: string | undefined;
}

/** A request of the subject without headers. It serves explanations, and must never authorize. */
export function principalFor({ caller, api }: Subject, given: Circumstances): Principal {
  const { identity } = caller;
  const source = {
    caller: identity && { identity, accessKey: '', account: '' },
    nowMs: given.nowMs,
    clientIp: given.address ?? '',
    secure: given.isSecure ?? true,
    head: { headers: new Map<string, string>() },
    query: new Map(given.prefix === undefined ? [] : [['prefix', given.prefix]]),
    signature: undefined,
  };
  return {
    api,
    caller,
    conditions: (on) => contextOf({ ...source, key: on.object?.key ?? '' }, on, on.object),
  };
}

interface Answer {
  readonly ability: string;
  readonly prefix: string;
  readonly decision: Decision;
}

const prefixesMax = 20;
const bucketPolicy = 'the bucket policy';

/** `generalSubjects` come first, so that what they may do is not repeated for others. */
export async function listAccess(
  bucket: Container,
  subjects: readonly Subject[],
  clock: Clock,
): Promise<AccessRow[]> {
  const pacer = new Pacer(clock);
  const rows = new Map<string, AccessRow>();
  const general = new Set<string>();
  const deciding = new Set<Statement>();
  const usual = usualOf(bucket);
  for (const subject of subjects) {
    const answers = await answersOf(subject, usual, { pacer, nowMs: clock.nowUs() / 1000 });
    for (const { reason } of answers.map(({ decision }) => decision))
      if (reason.by === 'statement') deciding.add(reason.statement);
    for (const row of [...rowsOf(answers), ...conditionalRows(subject, bucket, answers)]) {
      const key = JSON.stringify(row);
      if (general.has(key)) continue;
      if (generalSubjects.includes(subject)) general.add(key);
      const { kind, name } = subject.who;
      const others = rows.get(key)?.who.filter((one) => one.kind !== kind || one.name !== name);
      rows.set(key, { who: [...(others ?? []), subject.who], ...row });
    }
  }
  const written = rightsOf(bucket)
    .policy.filter((statement) => !deciding.has(statement))
    .map((statement) => ({
      who: whoOf(statement),
      ...writtenRow(statement, bucketPolicy, bucket),
    }));
  // A Deny wins, so it comes first.
  return [...rows.values(), ...written].toSorted((a, b) => b.effect.localeCompare(a.effect));
}

/** The names of `abilities` that the subject has, with " some" if not for all objects. */
export async function abilitiesOf(subject: Subject, bucket: Container, clock: Clock) {
  const given = { pacer: new Pacer(clock), nowMs: clock.nowUs() / 1000 };
  const answers = await answersOf(subject, usualOf(bucket), given);
  return [...Map.groupBy(answers, ({ ability }) => ability)].flatMap(([ability, parts]) => {
    const { length } = parts.filter(({ decision }) => decision.effect === 'allow');
    return length === 0 ? [] : length === parts.length ? ability : `${ability} some`;
  });
}

/** A Deny that applies only sometimes must not hide what is allowed at other times. */
const usualOf = (bucket: Container): Container =>
  withStatements(bucket, ({ allows, conditions }) => allows || !conditions.length);

async function answersOf(
  subject: Subject,
  bucket: Container,
  { pacer, nowMs }: { readonly pacer: Pacer; readonly nowMs: number },
): Promise<Answer[]> {
  const principal = principalFor(subject, { nowMs });
  const prefixes = prefixesOf(subject, bucket);
  const answers: Answer[] = [];
  for (const [ability, action] of Object.entries(abilities)) {
    if (ability.endsWith('versions') && versioningOf(bucket) === 'off') continue;
    // A signature lists only the folders of a static site.
    if (ability === 'list' && subject.caller.grant && !bucket.metadata['web-listings']) continue;
    const ask = (key: string | undefined) => {
      const object = key === undefined ? undefined : { key };
      return decide(principal, action, { account: bucket.account, bucket, object });
    };
    // No pattern but a wildcard matches this key.
    const whole = ask(isOnObjects(action) ? '\0' : undefined);
    answers.push({ ability, prefix: '', decision: whole });
    for (const { pattern, sample } of isOnObjects(action) ? prefixes : []) {
      await pacer.pause();
      const decision = ask(sample);
      if (decision.effect !== whole.effect) answers.push({ ability, prefix: pattern, decision });
    }
  }
  return answers;
}

export const isOnObjects = (action: Action): boolean =>
  /Object(?!LockConfiguration)|^s3:(Abort|ListMultipartUploadParts|Bypass|Replicate)/i.test(action);

function policiesOf({ caller: { identity } }: Subject) {
  return (identity?.policies ?? []).map((text, at) => ({
    name: identity?.policyNames?.[at] ?? 'an IAM policy',
    statements: statementsOf(text),
  }));
}

const keyPatternsOf = ({ resources }: Statement, { name }: Container): string[] =>
  resources.flatMap((resource) => {
    const [, named, key] = /^arn:[^/]*:([^:/]*)\/(.+)$/s.exec(resource) ?? [];
    return key === undefined || (named !== name && named !== '*') ? [] : [key];
  });

/** The key patterns in the policies, each with a key that it matches. */
function prefixesOf(subject: Subject, bucket: Container) {
  const own = policiesOf(subject).flatMap(({ statements }) => statements);
  const patterns = [...own, ...rightsOf(bucket).policy].flatMap((each) =>
    keyPatternsOf(each, bucket),
  );
  const name = subject.caller.identity?.userName ?? '';
  return [...new Set(patterns)]
    .filter((pattern) => pattern !== '*')
    .slice(0, prefixesMax)
    .map((pattern) => ({
      pattern,
      sample: pattern.replace(/[*?]/g, '\0').replace(/\$\{aws:username\}/g, () => name),
    }));
}

type Row = Omit<AccessRow, 'who'>;

function rowsOf(answers: readonly Answer[]): Row[] {
  const decided = answers.filter(({ decision }) => decision.effect !== 'none');
  const whyOf = ({ decision }: Answer) =>
    decision.origin === undefined
      ? describeReason(decision.reason) + conditionsOf(decision)
      : describeDecision(decision);
  return [...Map.groupBy(decided, whyOf)].flatMap(([why, same]) => {
    const effect = same[0]?.decision.effect === 'allow' ? 'allow' : 'deny';
    const byAbility = [...Map.groupBy(same, ({ ability }) => ability)].map(([ability, parts]) => ({
      ability,
      objects: parts.flatMap(({ prefix }) => prefix || []),
    }));
    return [...Map.groupBy(byAbility, ({ objects }) => objects.join()).values()].map((group) => ({
      effect,
      actions: group.map(({ ability }) => ability),
      objects: group[0]?.objects ?? [],
      why,
    }));
  });
}

const conditionsOf = ({ reason }: Decision): string =>
  reason.by === 'statement' ? describeConditions(reason.statement) : '';

function describeConditions({ conditions }: Statement): string {
  const texts = conditions.map(
    ({ key, operator, values }) => `${key} ${operator} ${values.join()}`,
  );
  return texts.length === 0 ? '' : `, if ${texts.join(' and ')}`;
}

/** The statements of the subject's own policies that apply to the bucket in other circumstances. */
function conditionalRows(subject: Subject, bucket: Container, answers: readonly Answer[]): Row[] {
  const arn = `arn:aws:s3:::${bucket.name}`;
  const isAbout = (resource: string) =>
    resource === arn || overlapsPrefix(resource, `${arn}/`, new MatchBudget());
  const isOpen = (statement: Statement) =>
    statement.conditions.length > 0 &&
    (statement.notResources || statement.resources.some(isAbout)) &&
    (statement.notActions || statement.actions.some((action) => /^(s3:|\*)/.test(action))) &&
    !answers.some(
      ({ decision: { reason } }) => 'statement' in reason && reason.statement === statement,
    );
  return policiesOf(subject).flatMap(({ name, statements }) =>
    statements.filter(isOpen).map((statement) => writtenRow(statement, name, bucket)),
  );
}

const abilityOf = (action: string): string =>
  Object.entries(abilities).find(([, name]) => name.toLowerCase() === action)?.[0] ?? action;

function writtenRow(statement: Statement, policy: string, bucket: Container): Row {
  const { allows, actions, notActions, notResources } = statement;
  const patterns = keyPatternsOf(statement, bucket);
  const limited = patterns.includes('*') ? [] : patterns;
  return {
    effect: allows ? 'allow' : 'deny',
    actions: actions.map((action) => (notActions ? `not ${action}` : abilityOf(action))),
    objects: notResources ? patterns.map((pattern) => `not ${pattern}`) : limited,
    why: describeStatement(statement, policy) + describeConditions(statement),
  };
}

function whoOf({ principals }: Statement): Who[] {
  if (principals === undefined || principals.everyone) return [{ kind: 'anyone', name: '' }];
  return [...principals.aws, ...principals.canonical].map((name) => ({
    kind: 'named',
    name: principals.inverted ? `not ${name}` : name,
  }));
}
