/** Whether the access rules of an application credential allow a request. */

import { type Fact, type Facts, idsIn } from '../facts/facts.ts';
import { matchesPath } from './path-pattern.ts';

export interface AccessRule {
  readonly id: string;
  readonly service: string;
  readonly method: string;
  readonly path: string;
}

/** A request as rules speak of it: the type of the service, and the path without its prefix. */
export interface ServiceRequest {
  readonly service: string;
  readonly method: string;
  readonly path: string;
}

/** No rule matches a longer path. The longest object name in the longest container name, percent-encoded, is shorter. */
const pathLengthMax = 4_096;

/** A credential's rules in the order in which they were given; undefined if it is not confined. */
export async function rulesOf(
  facts: Facts,
  credential: Pick<Fact<'application_credential'>, 'access_rules'>,
): Promise<AccessRule[] | undefined> {
  if (credential.access_rules === null) return undefined;
  const ids = idsIn(credential.access_rules);
  const rules = await facts.find('access_rule', ids);
  return rules.sort((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id));
}

/** Whether a token may be used for a request: always, unless its application credential has rules. */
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

/** Volumes are in the catalog by two types: a rule may name either. */
const typeOf = (service: string) => (service === 'block-storage' ? 'volumev3' : service);

/** Whether one rule covers a request, as keystonemiddleware reads them. */
const covers = (rule: AccessRule, request: ServiceRequest): boolean =>
  typeOf(rule.service) === typeOf(request.service) &&
  rule.method === request.method &&
  request.path.length <= pathLengthMax &&
  matchesPath(rule.path, request.path);
