/**
 * Keystone's mapping engine, from a provider's claims to a local user and groups.
 *
 * A rule whose `remote` parts all match adds its `local` parts, in which `{0}`, `{1}` … are the
 * values of the unconditional parts. Unlike in Keystone, `;` does not split a claim, so a user
 * cannot join a group by putting a semicolon into a name.
 */

import type { DomainReference } from '../authenticate/references.ts';
import type { LocalRule, MappingRule, RemoteRule } from './mapping-rules.ts';

/** The values of each claim, under each of its aliases. */
export type Assertion = ReadonlyMap<string, readonly string[]>;

export interface MappedUser {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly email?: string | undefined;
  readonly domain?: DomainReference | undefined;
  readonly type: 'ephemeral' | 'local';
}

export interface MappingResult {
  readonly user: MappedUser;
  readonly groupIds: readonly string[];
  readonly groups: readonly { readonly name: string; readonly domain: DomainReference }[];
  readonly projects: readonly { readonly name: string; readonly roles: readonly string[] }[];
}

type Match = readonly string[];

/** Undefined if no rule applies, or a placeholder has no match. */
export function mapAssertion(
  rules: readonly MappingRule[],
  assertion: Assertion,
): MappingResult | undefined {
  const locals: { readonly local: LocalRule; readonly matches: readonly Match[] }[] = [];
  for (const rule of rules) {
    const matches = matchesOf(rule.remote, assertion);
    if (matches === undefined) continue;
    for (const local of rule.local) locals.push({ local, matches });
  }
  if (locals.length === 0) return undefined;
  const gathered = new Gathered();
  for (const { local, matches } of locals) if (!gathered.add(local, matches)) return undefined;
  return gathered.result();
}

/** The values of the unconditional parts; undefined if any part does not match. */
function matchesOf(
  remote: readonly RemoteRule[],
  assertion: Assertion,
): readonly Match[] | undefined {
  const matches: Match[] = [];
  for (const part of remote) {
    const held = assertion.get(part.type);
    if (held === undefined || held.length === 0) return undefined;
    const among = (patterns: readonly string[]) =>
      held.filter((value) => isAmong(value, patterns, part));
    if ('any_one_of' in part) {
      if (among(part.any_one_of).length === 0) return undefined;
    } else if ('not_any_of' in part) {
      if (among(part.not_any_of).length > 0) return undefined;
    } else if ('blacklist' in part) {
      const unwanted = among(part.blacklist);
      matches.push(held.filter((value) => !unwanted.includes(value)));
    } else if ('whitelist' in part) matches.push(among(part.whitelist));
    else matches.push(held);
  }
  return matches;
}

// Claims are untrusted, and a long claim could make a regular expression slow.
const matchedCharactersMax = 1024;

function isAmong(value: string, patterns: readonly string[], part: RemoteRule): boolean {
  if (!('regex' in part) || part.regex !== true) return patterns.includes(value);
  if (value.length > matchedCharactersMax) return false;
  return patterns.some((expression) => new RegExp(expression).test(value));
}

const whole = /^\{(\d+)\}$/;
const within = /\{(\d+)\}/g;

/** A lone placeholder yields its whole list. Undefined if a placeholder has no value. */
function fill(template: string, matches: readonly Match[]): Match | undefined {
  const only = whole.exec(template)?.[1];
  if (only !== undefined) return matches[Number(only)];
  let complete = true;
  const filled = template.replace(within, (_, at: string) => {
    const match = matches[Number(at)];
    if (match === undefined) complete = false;
    return match?.join(';') ?? '';
  });
  return complete ? [filled] : undefined;
}

/** Combines the local parts of all matching rules. The first user wins. */
class Gathered {
  private user: MappedUser | undefined;
  private readonly groupIds = new Set<string>();
  private readonly groups: { name: string; domain: DomainReference }[] = [];
  private projects: { name: string; roles: string[] }[] = [];

  add(local: LocalRule, matches: readonly Match[]): boolean {
    let complete = true;
    const list = (template: string): Match => {
      const filled = fill(template, matches);
      if (filled === undefined) complete = false;
      return filled ?? [];
    };
    const one = (template: string | undefined): string | undefined =>
      template === undefined ? undefined : list(template).join(';');
    const domainOf = (domain: DomainReference | undefined): DomainReference => ({
      id: one(domain?.id),
      name: one(domain?.name),
    });
    const { user, group, groups, group_ids: ids, domain, projects } = local;
    if (user !== undefined && this.user === undefined)
      this.user = {
        id: one(user.id),
        name: one(user.name),
        email: one(user.email),
        domain: user.domain && domainOf(user.domain),
        type: user.type ?? 'ephemeral',
      };
    if (group !== undefined && 'id' in group) this.groupIds.add(one(group.id) ?? '');
    else if (group !== undefined)
      this.groups.push({ name: one(group.name) ?? '', domain: domainOf(group.domain) });
    if (groups !== undefined)
      for (const name of list(groups)) this.groups.push({ name, domain: domainOf(domain) });
    if (ids !== undefined) for (const id of list(ids)) this.groupIds.add(id);
    if (projects !== undefined)
      this.projects = projects.map((project) => ({
        name: one(project.name) ?? '',
        roles: project.roles.map((role) => one(role.name) ?? ''),
      }));
    return complete;
  }

  result(): MappingResult {
    const { groups, projects } = this;
    const user = this.user ?? { type: 'ephemeral' };
    return { user, groupIds: [...this.groupIds], groups, projects };
  }
}

/** Adds mod_auth_openidc's aliases: `OIDC-claim`, `OIDC_CLAIM_claim` and `HTTP_OIDC_CLAIM`. */
export function assertionOf(claims: Readonly<Record<string, unknown>>): Assertion {
  const assertion = new Map<string, readonly string[]>();
  for (const [claim, value] of Object.entries(claims)) {
    const values = (Array.isArray(value) ? value : [value])
      .filter((one) => ['string', 'number', 'boolean'].includes(typeof one))
      .map(String);
    if (values.length === 0) continue;
    const upper = claim.toUpperCase().replace(/[^A-Z0-9]/g, '_');
    for (const name of [`OIDC-${claim}`, `OIDC_CLAIM_${claim}`, `HTTP_OIDC_${upper}`])
      assertion.set(name, values);
  }
  return assertion;
}
