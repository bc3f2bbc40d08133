/**
 * Which rules apply to a version, and how far it has been replicated. Nothing is stored when an
 * object is written: a version is pending while a rule selects it and it has no receipt from that
 * rule's destination (docs/formats/replication.md).
 */

import { hash } from 'node:crypto';
import {
  byRuleField,
  type Container,
  encryptionField,
  type Fields,
  isAtHome,
  type ListedVersion,
  lockFields,
  type ObjectInfo,
  type ObjectService,
  receiptPrefix,
  regionsOf,
  tagsField,
  versionTimeUs,
} from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import {
  type BucketArn,
  type ReplicationRule,
  replicationDocument,
} from '../config/replication.ts';
import { tagsOf } from '../config/tags.ts';

export interface Receipt {
  readonly status: 'COMPLETED' | 'FAILED' | 'PENDING';
  /** The version's ID at the destination; empty until it is there. */
  readonly replicaId: string;
}

/** It holds the version's ID, like a receipt, so that it has no effect on a copy. */
export const replicaField = 'replica';
/** The system fields that can change after a version was replicated. */
export const mutableFields: readonly string[] = [tagsField, ...lockFields];
const sinceField = 's3-replication-since';

export const enabledRules = (container: Container): readonly ReplicationRule[] =>
  documentOf(replicationDocument, container)?.rules.filter(({ isEnabled }) => isEnabled) ?? [];

export function startTimeUs({ system }: Container, rule: ReplicationRule): number {
  const times = system[sinceField] ?? '';
  const at = times.indexOf(`${rule.scope}=`) + rule.scope.length + 1;
  return rule.takesExisting ? 0 : Number.parseInt(times.slice(at, at + 20), 10);
}

/** An unchanged rule keeps its start time. */
export function startTimes(
  container: Container,
  rules: readonly ReplicationRule[],
  nowUs: number,
): Fields {
  const retained = new Set(enabledRules(container).map(({ scope }) => scope));
  // A start in the future was stored by a clock that was ahead, and would hold the rule until then.
  const startOf = (rule: ReplicationRule) =>
    retained.has(rule.scope) ? Math.min(startTimeUs(container, rule), nowUs) : nowUs;
  const times = rules.map((rule) => `${rule.scope}=${startOf(rule)}`);
  return { [sinceField]: times.join('&') };
}

/** For each destination, the matching rule of the highest priority decides. */
export function rulesFor(
  container: Container,
  { info, isDeleteMarker }: Omit<ListedVersion, 'order'>,
): readonly ReplicationRule[] {
  const { versionId = 'null', system, name } = info;
  if (system[replicaField] === versionId || system[byRuleField] !== undefined) return [];
  const tags = new Map(tagsOf(system));
  const matching = enabledRules(container).filter(
    (rule) =>
      name.startsWith(rule.prefix) &&
      rule.tags.every(([key, value]) => tags.get(key) === value) &&
      versionTimeUs(versionId) >= startTimeUs(container, rule),
  );
  return [...Map.groupBy(matching, ({ destination }) => destination.arn).values()]
    .flatMap((rules) => rules.slice(0, 1))
    .filter((rule) =>
      isDeleteMarker ? rule.takesMarkers : rule.takesKms || system[encryptionField] !== 'aws:kms',
    );
}

const receiptField = ({ arn }: BucketArn) => receiptPrefix + hash('md5', arn).slice(0, 12);
const digestOf = ({ system }: ObjectInfo) =>
  hash('md5', JSON.stringify(mutableFields.map((name) => system[name]))).slice(0, 12);

export function receiptOf(info: ObjectInfo, destination: BucketArn): Receipt {
  const [versionId, status, digest, replicaId = ''] =
    info.system[receiptField(destination)]?.split(' ') ?? [];
  if (versionId !== info.versionId) return { status: 'PENDING', replicaId: '' };
  if (digest !== digestOf(info) || status === 'PENDING') return { status: 'PENDING', replicaId };
  return { status: status === 'COMPLETED' ? status : 'FAILED', replicaId };
}

export function receiptFields(
  info: ObjectInfo,
  destination: BucketArn,
  { status, replicaId }: Receipt,
): Fields {
  return {
    [receiptField(destination)]: `${info.versionId} ${status} ${digestOf(info)} ${replicaId}`,
  };
}

export function replicationStatus(
  container: Container,
  version: Omit<ListedVersion, 'order'>,
): Receipt['status'] | 'REPLICA' | undefined {
  const { info } = version;
  if (info.versionId === undefined) return undefined;
  if (info.system[replicaField] === info.versionId) return 'REPLICA';
  const rules =
    container.system[replicationDocument.field] === undefined || !isAtHome(container)
      ? []
      : rulesFor(container, version);
  const statuses = rules.map(({ destination }) => receiptOf(info, destination).status);
  if (statuses.includes('FAILED')) return 'FAILED';
  if (statuses.includes('PENDING')) return 'PENDING';
  // Also after its rule was removed.
  for (const name in info.system)
    if (
      name.startsWith(receiptPrefix) &&
      info.system[name]?.startsWith(`${info.versionId} COMPLETED`)
    )
      return 'COMPLETED';
  return undefined;
}

/** In an asynchronous bucket, an object without a rule shows whether other regions have it. */
export function withReplicationStatus(
  headers: Fields,
  { regions }: ObjectService,
  { container, info }: { readonly container: Container; readonly info: ObjectInfo },
): Fields {
  const status =
    replicationStatus(container, { info, isDeleteMarker: false }) ??
    (regionsOf(container) && regions.joined?.statusOf(container, info));
  return status === undefined ? headers : { ...headers, 'x-amz-replication-status': status };
}
