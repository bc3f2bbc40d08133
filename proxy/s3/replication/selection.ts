/**
 * Which versions are replicated to which bucket. A version is selected by the rules that were in
 * force when it was written, so a bucket keeps its former rules (docs/formats/replication.md).
 */
import {
  byRuleField,
  type Container,
  encryptionField,
  importedTimeUs,
  type ListedVersion,
  replicaField,
  versionTimeUs,
} from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import { replicationDocument } from '../config/replication.ts';
import type { ReplicationRule } from '../config/replication-rule.ts';
import { tagsOf } from '../config/tags.ts';

/** What a rule selects, of the versions that were written in a period. */
export interface Selection
  extends Pick<ReplicationRule, 'prefix' | 'tags' | 'takesMarkers' | 'takesKms'> {
  readonly arn: string;
  readonly priority: number;
  readonly kmsKey?: string | undefined;
  readonly fromUs: number;
  /** Unset while the rule is in force. */
  readonly untilUs?: number;
  /** The last rule for its destination was removed, so its backlog is never sent. */
  readonly isAbandoned?: true;
}

type Version = Omit<ListedVersion, 'order'>;

const sinceField = 's3-replication-since';
const formerField = 's3-replication-former';
const parsedFormer = new WeakMap<Container, readonly Selection[]>();

export const allRules = (container: Container): readonly ReplicationRule[] =>
  documentOf(replicationDocument, container)?.rules ?? [];

export const enabledRules = (container: Container): readonly ReplicationRule[] =>
  allRules(container).filter(({ isEnabled }) => isEnabled);

export const hasHadRules = ({ system }: Container): boolean =>
  system[replicationDocument.field] !== undefined || system[formerField] !== undefined;

export function startTimeUs({ system }: Container, rule: ReplicationRule): number {
  const times = system[sinceField] ?? '';
  const at = times.indexOf(`${rule.scope}=`) + rule.scope.length + 1;
  return rule.takesExisting ? 0 : Number.parseInt(times.slice(at, at + 20), 10);
}

/** Oldest first. */
export function formerRules(container: Container): readonly Selection[] {
  const stored = container.system[formerField];
  if (stored === undefined) return [];
  const former: readonly Selection[] = parsedFormer.getOrInsertComputed(container, () =>
    JSON.parse(stored),
  );
  return former;
}

function selectionOf(container: Container, rule: ReplicationRule): Selection {
  const { prefix, tags, takesMarkers, takesKms, kmsKey, priority = 0 } = rule;
  const [arn, fromUs] = [rule.destination.arn, startTimeUs(container, rule)];
  return { arn, prefix, tags, takesMarkers, takesKms, kmsKey, priority, fromUs };
}

/** The enabled rules and the former rules. */
export const selectionsOf = (container: Container): readonly Selection[] => [
  ...enabledRules(container).map((rule) => selectionOf(container, rule)),
  ...formerRules(container),
];

/**
 * The system fields for a new configuration. An unchanged rule keeps its start time, and every
 * other enabled rule becomes a former rule. `limit` may drop former rules.
 */
export function selectionFields(
  container: Container,
  rules: readonly ReplicationRule[],
  { earliestUs, latestUs }: { readonly earliestUs: number; readonly latestUs: number },
  limit: (former: readonly Selection[]) => readonly Selection[],
): Readonly<Record<string, string | undefined>> {
  const idOf = ({ scope, priority = 0 }: ReplicationRule) => `${scope} ${priority}`;
  const staying = new Set(rules.filter(({ isEnabled }) => isEnabled).map(idOf));
  const present = enabledRules(container);
  const retained = new Set(present.filter((rule) => staying.has(idOf(rule))).map((r) => r.scope));
  // A start in the future was stored by a clock that was ahead, and would hold the rule until then.
  const startOf = (rule: ReplicationRule) =>
    retained.has(rule.scope) ? Math.min(startTimeUs(container, rule), earliestUs) : earliestUs;
  const ended = present
    .filter((rule) => !staying.has(idOf(rule)))
    .map((rule) => ({ ...selectionOf(container, rule), untilUs: latestUs }));
  const destinations = new Set(rules.map(({ destination }) => destination.arn));
  const former = [...formerRules(container), ...ended].map(
    (one): Selection => ({
      ...one,
      untilUs: Math.min(one.untilUs ?? latestUs, latestUs),
      ...(destinations.has(one.arn) ? {} : { isAbandoned: true }),
    }),
  );
  return {
    [sinceField]: rules.map((rule) => `${rule.scope}=${startOf(rule)}`).join('&') || undefined,
    ...(former.length === 0 ? {} : { [formerField]: JSON.stringify(limit(former)) }),
  };
}

/** For each destination, the matching rule of the highest priority decides. */
function select(selections: readonly Selection[], { info, isDeleteMarker }: Version): Selection[] {
  const { versionId = 'null', system, name } = info;
  if (system[replicaField] === versionId || system[byRuleField] !== undefined) return [];
  const tags = new Map(tagsOf(system));
  // A client's copy inherits the time of an import, and has a later time of its own.
  const atUs = Math.max(versionTimeUs(versionId), importedTimeUs(info) ?? 0);
  const matching = selections.filter(
    (one) =>
      name.startsWith(one.prefix) &&
      one.tags.every(([key, value]) => tags.get(key) === value) &&
      atUs >= one.fromUs &&
      atUs <= (one.untilUs ?? atUs),
  );
  const takes = (one: Selection) =>
    isDeleteMarker ? one.takesMarkers : one.takesKms || system[encryptionField] !== 'aws:kms';
  return [...Map.groupBy(matching, ({ arn }) => arn).values()].flatMap((all) => {
    const highest = Math.max(...all.map(({ priority }) => priority));
    return all.find((one) => one.priority === highest && takes(one)) ?? [];
  });
}

/**
 * For each destination that must receive the version, the present rule that says how to write it.
 * That rule is disabled only if all rules for its destination are disabled.
 */
export function rulesFor(container: Container, version: Version): readonly ReplicationRule[] {
  const selections = selectionsOf(container).filter(({ isAbandoned }) => !isAbandoned);
  return select(selections, version).flatMap(({ arn, priority, kmsKey }) => {
    const rules = allRules(container).filter(({ destination }) => destination.arn === arn);
    const enabled = rules.filter(({ isEnabled }) => isEnabled);
    const rule = enabled.find((one) => (one.priority ?? 0) === priority) ?? enabled[0] ?? rules[0];
    return rule === undefined ? [] : [{ ...rule, kmsKey: rule.kmsKey ?? kmsKey }];
  });
}

/** The ARNs for which the version was selected, and whose rules were removed since. */
export function abandonedFor(container: Container, version: Version): readonly string[] {
  const abandoned = formerRules(container).filter(({ isAbandoned }) => isAbandoned);
  return select(abandoned, version).map(({ arn }) => arn);
}
