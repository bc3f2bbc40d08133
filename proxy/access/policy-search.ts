/** Finds the statements that apply to a request, in all policies that bear on it. */
import { type Identity, memberOf } from '../authenticator.ts';
import { policyField, rightsOf } from '../s3/access/bucket-rights.ts';
import { evaluatePolicy, namesPrincipal, type Verdict } from '../s3/access/evaluate-policy.ts';
import { MatchBudget } from '../s3/access/glob.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import type { PolicyRequest } from '../s3/access/policy-request.ts';
import type { Statement } from '../s3/access/policy-types.ts';
import { contextOf, principalOf } from '../s3/access/request-context.ts';
import { type Action, actionsOf, equivalentsOf } from './action-table.ts';
import type { Principal, Signer } from './caller.ts';
import {
  arnOf,
  type Conditions,
  type Reason,
  type Resource,
  type StatementReason,
} from './decision.ts';
import { holdersIn, parseHolders } from './names/holders.ts';
import {
  forAdminApi,
  forAnyUserOf,
  forIssuer,
  isPrincipalKey,
  statementsOf,
  trustStatementsOf,
} from './policy-views.ts';

interface Question {
  readonly principal: Principal;
  readonly action: Action;
  readonly resource: Resource;
}

export interface Findings {
  /** With a Deny, the other fields are incomplete. */
  deny?: Reason;
  /** An Allow in the policy of the bucket or role, by how it names the caller. */
  byName?: StatementReason;
  byProject?: StatementReason;
  byEveryone?: StatementReason;
  byIdentity?: StatementReason;
  readonly allowingPolicies: number[];
  /** There is a session policy, and it does not allow the action. */
  isOutsideSession: boolean;
}

export const noFindings: Readonly<Findings> = { allowingPolicies: [], isOutsideSession: false };

const bucketPolicy = 'the bucket policy';

export class PolicySearch {
  private readonly question: Question;
  private readonly identity: Identity | undefined;
  private readonly request: PolicyRequest;
  private readonly effort: MatchBudget;
  private readonly found: Findings = { allowingPolicies: [], isOutsideSession: false };

  /** `identity` is the caller's identity, or an identity in its chain of origins. */
  constructor(question: Question, identity: Identity | undefined) {
    const { principal, action, resource } = question;
    const { bucket, object, isPrefix, isNew, reveals } = resource;
    const { caller } = principal;
    const isCaller = identity === (caller.grant === undefined ? caller.identity : undefined);
    const conditions = principal.conditions(resource);
    this.question = question;
    this.identity = identity;
    this.effort = (bucket && principal.budget?.()) ?? new MatchBudget();
    this.request = {
      principal: identity && principalOf({ identity }),
      holders: bucket ? holdersIn(bucket.system, policyField) : parseHolders(resource.trustHolders),
      action,
      resource: arnOf(resource),
      isPrefix: (object?.isPrefix ?? isPrefix) === true,
      isNew: isNew === true,
      reveals,
      context: isCaller ? conditions : conditionsAs(identity, conditions),
    };
  }

  /** The Deny that applies to the signer of a temporary URL. */
  static findSignerDeny(question: Question, signer: Signer): Reason | undefined {
    const { account, bucket } = question.resource;
    const statements = bucket === undefined ? [] : rightsOf(bucket).policy;
    const project = ownerId(account);
    const isKnown = signer !== 'any user';
    const search = new PolicySearch(question, isKnown ? signer : memberOf(project));
    search.search(bucketPolicy, isKnown ? statements : statements.map(forAnyUserOf(project)));
    return search.found.deny;
  }

  findAll(): Findings {
    const { found } = this;
    const { policies, policyNames, sessionPolicy } = this.identity ?? {};
    this.searchResourcePolicy();
    for (const [at, text] of policies?.entries() ?? []) {
      const name = policyNames?.[at] ?? 'an IAM policy';
      const [allowing] = this.search(name, statementsOf(text));
      if (allowing === undefined) continue;
      found.byIdentity ??= allowing;
      found.allowingPolicies.push(at);
    }
    if (sessionPolicy !== undefined) {
      const allowing = this.search('the policy of the session or key', statementsOf(sessionPolicy));
      found.isOutsideSession = allowing.length === 0;
    }
    return found;
  }

  private searchResourcePolicy(): void {
    const { found, request } = this;
    const { principal, action, resource } = this.question;
    const { bucket, trust } = resource;
    const who = request.principal;
    let allowing: readonly StatementReason[] = [];
    if (trust !== undefined) {
      const statements = trustStatementsOf(trust);
      const { issuer } = principal;
      const relevant = issuer === undefined ? statements : statements.flatMap(forIssuer(issuer));
      allowing = this.search("the role's trust policy", relevant);
    } else if (bucket !== undefined && /^swift:(Get|Put)SigningKey$/i.test(action))
      this.searchEscapedDeny(rightsOf(bucket).policy);
    else if (bucket !== undefined) allowing = this.search(bucketPolicy, rightsOf(bucket).policy);
    for (const reason of allowing) {
      const { principals } = reason.statement;
      const isNamed =
        principals === undefined ||
        (!principals.inverted &&
          who &&
          principals.aws.some((arn) => namesPrincipal(arn, who, request.holders)));
      if (isNamed) found.byName ??= reason;
      else if (principals.everyone || principals.inverted) found.byEveryone ??= reason;
      else found.byProject ??= reason;
    }
  }

  /** Returns the statements that allow the action, and records the first Deny. */
  private search(policy: string, written: readonly Statement[]): StatementReason[] {
    const { action } = this.question;
    const statements = action.startsWith('admin:') ? written.flatMap(forAdminApi) : written;
    const others = equivalentsOf(action).map((other) => ({ ...this.request, action: other }));
    // No policy can name Swift's actions, so `NotAction` must not match them either.
    const own = action.startsWith('swift:') ? [] : [this.request];
    const denying = [...own, ...others];
    const allowing: StatementReason[] = [];
    for (const statement of statements) {
      if (this.found.deny !== undefined) break;
      const requests = statement.allows ? own : denying;
      if (requests.every((request) => this.verdictOf(statement, request) === 'silent')) continue;
      const reason = { by: 'statement', policy, statement } as const;
      if (this.effort.isSpent) this.found.deny = { by: 'rule', rule: 'too-costly' };
      else if (statement.allows) allowing.push(reason);
      else this.found.deny = reason;
    }
    return allowing;
  }

  /**
   * Whoever knows a signing key can act anonymously. So the key is withheld from a caller to whom a
   * Deny may apply, on any object and in any circumstances, that does not apply to anonymous
   * requests.
   */
  private searchEscapedDeny(statements: readonly Statement[]): void {
    const { resource: bucket, context } = this.request;
    const requests = actionsOf('signing key').map((action) =>
      action === 's3:ListBucket'
        ? { ...this.request, action }
        : { ...this.request, action, resource: `${bucket}/`, isPrefix: true },
    );
    const anonymous = { principal: undefined, context: conditionsAs(undefined, context) };
    const statement = statements.find((written) => {
      if (written.allows) return false;
      const conditions = written.conditions.filter(({ key }) => isPrincipalKey(key));
      const always = { ...written, conditions };
      return requests.some(
        (request) =>
          this.verdictOf(always, request) === 'deny' &&
          (this.verdictOf(always, { ...request, ...anonymous }) !== 'deny' || this.effort.isSpent),
      );
    });
    if (statement) this.found.deny = { by: 'statement', policy: bucketPolicy, statement };
  }

  private verdictOf(statement: Statement, request: PolicyRequest): Verdict {
    return evaluatePolicy([statement], request, this.effort);
  }
}

/** The conditions of the same request, as if another identity had made it. */
function conditionsAs(identity: Identity | undefined, conditions: Conditions): Conditions {
  const source = {
    caller: identity && { identity, accessKey: '', account: '' },
    nowMs: 0,
    clientIp: '',
    secure: false,
    head: { headers: new Map<string, string>() },
    query: new Map<string, string>(),
    key: '',
    signature: undefined,
  };
  const ofIdentity = contextOf(source, { account: '' }, undefined);
  return (key) => (isPrincipalKey(key) ? ofIdentity(key) : conditions(key));
}
