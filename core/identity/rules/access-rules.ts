/** Whether the access rules of an application credential allow a request. */

import { type Fact, type Facts, idsIn } from '../facts/facts.ts';
import { matchesPath } from './path-pattern.ts';

export interface AccessRule {
  readonly id: string;
  readonly service: string;
  readonly method: string;
  readonly path: string;
}

/** The service type, the method, and the path without the service's prefix. */
export interface ServiceRequest {
  readonly service: string;
  readonly method: string;
  readonly path: string;
}

/** No rule matches a longer path. The longest percent-encoded object path is shorter. */
const pathLengthMax = 4_096;

/** In their original order; undefined if the credential has no access rules. */
export async function rulesOf(
  facts: Facts,
  credential: Pick<Fact<'application_credential'>, 'access_rules'>,
): Promise<AccessRule[] | undefined> {
  if (credential.access_rules === null) return undefined;
  const ids = idsIn(credential.access_rules);
  const rules = await facts.find('access_rule', ids);
  return rules.sort((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id));
}

/** Always true unless the token's application credential has access rules. */
export function mayRequest(
  context: {
    readonly applicationCredential?:
      | { readonly accessRules: readonly AccessRule[] | undefined }
      | undefined;
  },
  request: ServiceRequest | undefined,
): boolean {
  const rules = context.applicationCredential?.accessRules;
  if (rules === undefined) return true;
  return request !== undefined && rules.some((rule) => covers(rule, request));
}

/** Block storage has two service types in the catalog, and a rule may name either. */
const typeOf = (service: string) => (service === 'block-storage' ? 'volumev3' : service);

/** Matches as keystonemiddleware does. */
const covers = (rule: AccessRule, request: ServiceRequest): boolean =>
  typeOf(rule.service) === typeOf(request.service) &&
  rule.method === request.method &&
  request.path.length <= pathLengthMax &&
  matchesPath(rule.path, request.path);
