/** Parses and validates bucket, user and session policies, so that evaluation needs no checks. */
import { messageOf } from '#common';
import { repeatedKey } from '../../repeated-key.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { checkStatement, malformedPolicy } from './check-statement.ts';
import { conditionKeySupport, type KeyPlace } from './condition-keys.ts';
import { isKnownOperator } from './condition-operators.ts';
import { appliesTo, isKnownAction, isMinioAlias } from './known-actions.ts';
import type { Condition, PolicyBounds, PrincipalSet, Statement } from './policy-types.ts';

export const policyBytesMax = 20_480;
const statementsMax = 500;
const valuesMax = 2_000;

type Json = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The start of the `Id` of a policy that was written for MinIO. Its author's `Id` follows. */
export const minioId = 'MinIO:';

/** The `Id` that a migration gives to a bucket policy, so that it applies as it did in MinIO. */
const anonymousOnlyId = `${minioId}anonymous-only`;

/** Release 0.4 added such statements to MinIO's policies. MinIO's rules imply them. */
export const isImplied = (statement: unknown): boolean =>
  isObject(statement) && String(statement.Sid).startsWith('ImpliedByMinio');

export function isMinioDocument(document: unknown): boolean {
  if (!isObject(document)) return false;
  return String(document.Id).startsWith(minioId) || [document.Statement].flat().some(isImplied);
}

export function parsePolicy(text: string, bounds: PolicyBounds): readonly Statement[] {
  if (Buffer.byteLength(text) > policyBytesMax)
    throw new S3Failure('PolicyTooLarge', {
      message: `The policy exceeds ${policyBytesMax} bytes. Shorten it, for example with wildcards.`,
    });
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    throw malformedPolicy(
      text.trimStart().startsWith('{')
        ? `This policy contains invalid Json: ${messageOf(error)}`
        : "Policies must be valid JSON and the first byte must be '{'",
    );
  }
  if (!isObject(document))
    throw malformedPolicy("Policies must be valid JSON and the first byte must be '{'");
  const { Version: version = '2008-10-17' } = document;
  if (version !== '2012-10-17' && version !== '2008-10-17')
    throw malformedPolicy('The policy must contain a valid version string');
  for (const name of Object.keys(document))
    if (!['Version', 'Id', 'Statement'].includes(name))
      throw malformedPolicy(`Unknown field ${name}`);
  const input = document.Statement;
  const statements = Array.isArray(input) ? input : input === undefined ? [] : [input];
  if (statements.length === 0) throw malformedPolicy('Missing required field Statement');
  if (statements.length > statementsMax)
    throw malformedPolicy(
      `The policy has more than ${statementsMax} statements. Merge some of them.`,
    );
  const isMinio = bounds.bucket === undefined && bounds.trust !== true && isMinioDocument(document);
  const isForAnonymous = bounds.bucket !== undefined && document.Id === anonymousOnlyId;
  const parsed = statements.map((statement, at) => ({
    ...parseStatement(statement, at + 1, bounds),
    ...(isMinio && { isMinio }),
    ...(isForAnonymous && { isForAnonymous }),
  }));
  if (bounds.isNew !== true) return parsed;
  const repeated = repeatedKey(text);
  if (repeated !== undefined)
    throw malformedPolicy(`The key ${repeated} appears twice in one object; merge the two`);
  checkSids(statements);
  for (const statement of parsed) checkStatement(statement, bounds);
  return parsed;
}

function checkSids(statements: readonly unknown[]): void {
  const sids = statements.flatMap((each) =>
    isObject(each) && (each.Sid ?? '') !== '' ? [each.Sid] : [],
  );
  if (sids.some((sid) => typeof sid === 'object')) throw malformedPolicy('Sid must be a string');
  if (new Set(sids).size !== sids.length)
    throw malformedPolicy('Statement IDs (SID) in a single policy must be unique.');
}

const statementFields = new Set([
  ...['Sid', 'Effect', 'Principal', 'NotPrincipal', 'Action', 'NotAction'],
  ...['Resource', 'NotResource', 'Condition'],
]);

function parseStatement(value: unknown, position: number, bounds: PolicyBounds): Statement {
  if (!isObject(value)) throw malformedPolicy('Each Statement of a policy must be a JSON object');
  for (const name of Object.keys(value))
    if (!statementFields.has(name)) throw malformedPolicy(`Unknown field ${name}`);
  if (value.Effect !== 'Allow' && value.Effect !== 'Deny')
    throw malformedPolicy(`Invalid effect: ${String(value.Effect)}`);
  if (bounds.isNew === true) checkNoneDropped(value, bounds);
  const [actions, notActions] = either(value, 'Action', 'NotAction');
  // MinIO's own services have no resources.
  const isGlobal =
    (value.Resource ?? value.NotResource) === undefined &&
    !notActions &&
    actions.every((action) => /^(admin|kms):/.test(action));
  const [resources, notResources] =
    bounds.trust === true || isGlobal
      ? ([['*'], false] as const)
      : either(value, 'Resource', 'NotResource');
  for (const action of actions) checkAction(action, bounds);
  for (const resource of resources) checkResource(resource, bounds);
  if (bounds.bucket !== undefined && bounds.isNew === true && !notActions && !notResources)
    for (const action of actions)
      if (!appliesTo(action, resources) && !(isMinioAlias(action) && value.Effect === 'Allow'))
        throw malformedPolicy('Action does not apply to any resource(s) in statement');
  const principals = parsePrincipals(value, bounds);
  // Such a statement would open the bucket to all other principals, including anonymous ones.
  if (bounds.isNew === true && value.Effect === 'Allow' && principals?.inverted === true)
    throw malformedPolicy(
      'Allow with NotPrincipal is not allowed. List the allowed principals in Principal.',
    );
  return {
    position,
    ...(typeof value.Sid === 'string' && value.Sid !== '' && { sid: value.Sid }),
    allows: value.Effect === 'Allow',
    ...(principals === undefined ? {} : { principals }),
    actions: actions.map((action) => action.toLowerCase()),
    notActions,
    resources,
    notResources,
    conditions: parseConditions(value.Condition, { ...bounds, federated: principals?.federated }),
  };
}

/** Fields that the rest of this file would not read. */
function checkNoneDropped(statement: Json, { trust }: PolicyBounds): void {
  const { Principal, NotPrincipal, Resource, NotResource } = statement;
  if (Principal !== undefined && NotPrincipal !== undefined)
    throw malformedPolicy(
      'A policy statement must have either Principal or NotPrincipal, not both',
    );
  if (trust === true && (NotResource !== undefined || String(Resource ?? '*') !== '*'))
    throw malformedPolicy('Has prohibited field Resource');
  const principals = Principal ?? NotPrincipal;
  if (!isObject(principals)) return;
  if (Object.values(principals).flatMap(principalList).length === 0)
    throw malformedPolicy('Invalid principal in policy');
  const type = ['Service', ...(trust === true ? [] : ['Federated'])].find(
    (name) => name in principals,
  );
  if (type !== undefined && statement.Effect === 'Deny' && Principal !== undefined)
    throw malformedPolicy(
      `Invalid principal in policy: no request has a ${type} principal, so the Deny would have no effect. Name a project, a user or a role.`,
    );
}

function either(value: Json, name: string, inverse: string): readonly [readonly string[], boolean] {
  if (value[name] !== undefined && value[inverse] !== undefined)
    throw malformedPolicy(`A policy statement must have either ${name} or ${inverse}, not both`);
  if (value[name] === undefined && value[inverse] === undefined)
    throw malformedPolicy(`Missing required field ${name}`);
  const inverted = value[name] === undefined;
  const what = name.toLowerCase();
  return [textList(value[inverted ? inverse : name], what), inverted];
}

function textList(value: unknown, what: string): readonly string[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (list.length === 0 || list.length > valuesMax)
    throw malformedPolicy(`Policy has invalid ${what}`);
  return list.map((item) => {
    if (typeof item === 'boolean' || typeof item === 'number') return String(item);
    if (typeof item !== 'string') throw malformedPolicy(`Policy has invalid ${what}`);
    return item;
  });
}

/** A bucket policy may name only S3 actions. Other policies may name any service. */
function checkAction(action: string, { bucket, isNew }: PolicyBounds): void {
  const ofService =
    bucket === undefined
      ? /^[a-z0-9-]+:[A-Za-z0-9*?]+$/i
      : /^(s3|s3-object-lambda):[A-Za-z0-9*?]+$/i;
  const isKnown =
    bucket === undefined || isNew !== true || isKnownAction(action) || isMinioAlias(action);
  if (action === '*' || (ofService.test(action) && isKnown)) return;
  throw malformedPolicy(`Policy has invalid action: ${JSON.stringify(action)}`);
}

function checkResource(resource: string, { bucket }: PolicyBounds): void {
  if (bucket === undefined) {
    if (resource === '*' || resource.startsWith('arn:')) return;
    throw malformedPolicy(`Policy has invalid resource: ${JSON.stringify(resource)}`);
  }
  // A bucket ARN has no region or account, so `*` is accepted for both.
  const name = /^arn:aws[a-z-]*:s3:\*?:\*?:([^/]*)(\/.*)?$/s.exec(resource)?.[1];
  if (name !== bucket && !(name !== undefined && /[*?]/.test(name)))
    throw malformedPolicy(`Policy has invalid resource: ${JSON.stringify(resource)}`);
}

function parsePrincipals(value: Json, { bucket, trust }: PolicyBounds): PrincipalSet | undefined {
  const inverted = value.Principal === undefined && value.NotPrincipal !== undefined;
  const input = value.Principal ?? value.NotPrincipal;
  if (bucket === undefined && trust !== true) {
    if (input !== undefined)
      throw malformedPolicy('Policy document should not specify a principal.');
    return undefined;
  }
  if (input === undefined) throw malformedPolicy('Missing required field Principal');
  if (input === '*') return { everyone: true, aws: [], canonical: [], inverted };
  if (!isObject(input)) throw malformedPolicy('Invalid principal in policy');
  for (const name of Object.keys(input))
    if (!['AWS', 'CanonicalUser', 'Service', 'Federated'].includes(name))
      throw malformedPolicy(`Invalid principal in policy: unknown type ${name}`);
  const aws = input.AWS === undefined ? [] : principalList(input.AWS);
  for (const name of aws) checkPrincipal(name);
  const canonical = input.CanonicalUser === undefined ? [] : principalList(input.CanonicalUser);
  // Earlier releases stored any value here.
  const federated = [input.Federated ?? []].flat().map(String);
  return { everyone: aws.includes('*'), aws, canonical, federated, inverted };
}

function principalList(value: unknown): readonly string[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  // An account number may be a JSON number.
  const names = list.filter((name) => typeof name === 'string' || typeof name === 'number');
  if (list.length === 0 || list.length > valuesMax || names.length < list.length)
    throw malformedPolicy('Invalid principal in policy');
  return names.map(String);
}

function checkPrincipal(name: string): void {
  const isArn =
    /^arn:aws[a-z-]*:(iam|sts)::[^:]*:(root|(user|role|assumed-role|federated-user)\/.+)$/;
  if (name === '*' || /^[\w-]{1,64}$/.test(name) || isArn.test(name)) return;
  throw malformedPolicy(`Invalid principal in policy: ${JSON.stringify(name)}`);
}

function parseConditions(value: unknown, place: KeyPlace): readonly Condition[] {
  if (value === undefined) return [];
  if (!isObject(value)) throw malformedPolicy('Invalid Condition');
  const conditions: Condition[] = [];
  for (const [operator, keys] of Object.entries(value)) {
    if (!isKnownOperator(operator)) throw malformedPolicy(`Invalid Condition type : ${operator}`);
    if (!isObject(keys)) throw malformedPolicy('Invalid Condition');
    for (const [key, values] of Object.entries(keys))
      conditions.push({
        operator,
        key: key.toLowerCase(),
        values: textList(values, 'condition'),
        ...(conditionKeySupport(key, place) !== 'known' && { isUnevaluated: true }),
      });
  }
  return conditions;
}
