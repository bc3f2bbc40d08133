/** Policy enforcement for resources and their attributes. */
import type { Actor } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { fail } from '../failures.ts';
import { networkRules } from '../policies.ts';
import type { Kind, Kinds } from './documents.ts';
import { notFound } from './not-found.ts';
import type { Resource, View } from './resource.ts';
import type { Db } from './store.ts';

export const hasRule = (rule: string): boolean => Object.hasOwn(networkRules, rule);

function refused(rules: readonly string[]): Error {
  const named = rules.map((rule) => `rule:${rule}`).join(' and ');
  return fail(
    'policy-not-authorized',
    rules.length === 1 ? `${named} is disallowed by policy` : `(${named}) is disallowed by policy`,
  );
}

/** Policy targets: each document's view, plus attributes of its parent. */
export async function targetsOf<K extends Kind>(
  db: Db,
  resource: Resource<K>,
  documents: readonly Kinds[K][],
  views: readonly View[],
  actor: Actor,
): Promise<View[]> {
  const more = (await resource.targets?.(db, documents, actor)) ?? [];
  return views.map((view, at) => ({ ...view, ...more[at] }));
}

export function enforce(actor: Actor, rule: string, target: View): void {
  if (!actor.may(rule, target)) throw refused([rule]);
}

export function enforceChange(
  resource: Resource,
  verb: 'create' | 'update',
  target: View,
  explicit: ReadonlySet<string>,
  actor: Actor,
): void {
  const main = `${verb}_${resource.rule}`;
  enforce(actor, main, target);
  for (const attribute of explicit) {
    const value = target[attribute];
    const declared = resource.attributes[attribute];
    if (verb === 'create' && JSON.stringify(declared?.default) === JSON.stringify(value)) continue;
    for (const rule of rulesOf(main, attribute, value))
      if (!actor.may(rule, target)) throw refused([main, rule]);
  }
}

/** `create_port:fixed_ips`, plus `create_port:fixed_ips:ip_address` for each nested key. */
function rulesOf(main: string, attribute: string, value: unknown): string[] {
  const own = `${main}:${attribute}`;
  const entries = Array.isArray(value) ? value : [value];
  const members = new Set(
    entries.flatMap((entry) =>
      typeof entry === 'object' && entry !== null ? Object.keys(entry) : [],
    ),
  );
  return [own, ...[...members].map((member) => `${own}:${member}`)].filter(hasRule);
}

/** Returns a document and its policy target. Fails `missing` if the caller may not see it. */
export async function getVisible<K extends Kind>(
  core: NetworkCore,
  db: Db,
  resource: Resource<K>,
  id: string,
  actor: Actor,
): Promise<{ readonly document: Kinds[K]; readonly view: View; readonly target: View }> {
  const document = await core.find(db, resource.kind, id);
  if (document === undefined) throw notFound(resource.kind, id);
  const [view = {}] = await resource.views(db, [document], actor);
  const [target = {}] = await targetsOf(db, resource, [document], [view], actor);
  if (!actor.may(`get_${resource.rule}`, target)) throw notFound(resource.kind, id);
  return { document, view, target };
}

export function readable(resource: Resource, view: View, target: View, actor: Actor): View {
  const shown = Object.entries(view).filter(([name]) => {
    const rule = `get_${resource.rule}:${name}`;
    return !hasRule(rule) || actor.may(rule, target);
  });
  return Object.fromEntries(shown);
}
