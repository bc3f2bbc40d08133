/** The principal of a request to S3, IAM, STS or MinIO's admin API. */
import type { Caller as AccessCaller, AccessTrace, Principal } from '../../access/caller.ts';
import type { Conditions, Decision, Resource } from '../../access/decision.ts';
import { type Grounds, keystoneGround, loginGroundOf } from '../iam/sharing-records.ts';
import type { Caller, S3Request } from '../request/request.ts';
import { type MatchBudget, matchBudgetOf } from './glob.ts';
import { contextOf } from './request-context.ts';

/** Referrer rules see no referrer, because an S3 request does not come from a web page. */
const callerOf = ({
  caller,
  rules,
  accountStates,
}: Pick<S3Request, 'caller' | 'rules' | 'accountStates'>): AccessCaller => ({
  identity: caller?.identity,
  referer: undefined,
  rules,
  accountStates,
});

class S3Principal implements Principal {
  readonly api = 's3';
  readonly caller: AccessCaller;
  readonly trace: AccessTrace;
  private readonly request: S3Request;

  constructor(request: S3Request) {
    this.caller = callerOf(request);
    this.trace = request.trace;
    this.request = request;
  }

  conditions(resource: Resource): Conditions {
    return contextOf(this.request, resource, resource.object);
  }

  budget(): MatchBudget {
    return matchBudgetOf(this.request.head);
  }
}

export const s3Principal = (request: S3Request): Principal => new S3Principal(request);

export interface IamRequester extends Pick<AccessCaller, 'rules'> {
  readonly caller?: Caller | undefined;
  readonly context: Conditions;
  readonly trace?: AccessTrace | undefined;
}

export function iamPrincipal({ caller, rules, context, trace }: IamRequester): Principal {
  return { api: 's3', caller: callerOf({ caller, rules }), trace, conditions: () => context };
}

/** What a new key rests on: the caller's credentials, and the policies that allowed it. */
export function groundsOf({ identity, accessKey }: Caller, decision: Decision): Grounds {
  const { grounds } = identity;
  if (grounds === undefined)
    return { [keystoneGround + (accessKey || loginGroundOf(identity))]: {} };
  const allowing = decision.allowingPolicies?.map((at) => grounds.ofPolicies[at]) ?? [];
  return Object.assign({}, grounds.ofCredentials, ...allowing);
}
