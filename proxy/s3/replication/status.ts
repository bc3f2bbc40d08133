/**
 * How far a version has been replicated. Nothing is stored when an object is written: a version is
 * pending while a rule selects it and it has no receipt from that rule's destination
 * (docs/formats/replication.md).
 */

import { hash } from 'node:crypto';
import {
  type Container,
  type Fields,
  isAtHome,
  type ListedVersion,
  lockFields,
  type ObjectInfo,
  type ObjectService,
  receiptPrefix,
  regionsOf,
  replicaField,
  tagsField,
} from '#objects';
import type { BucketArn } from '../config/replication-rule.ts';
import { abandonedFor, hasHadRules, rulesFor } from './selection.ts';

export interface Receipt {
  readonly status: 'COMPLETED' | 'FAILED' | 'PENDING';
  /** The version's ID at the destination; empty until it is there. */
  readonly replicaId: string;
}

/** The system fields that can change after a version was replicated. */
export const mutableFields: readonly string[] = [tagsField, ...lockFields];

const receiptField = ({ arn }: Pick<BucketArn, 'arn'>) =>
  receiptPrefix + hash('md5', arn).slice(0, 12);
const digestOf = ({ system }: ObjectInfo) =>
  hash('md5', JSON.stringify(mutableFields.map((name) => system[name]))).slice(0, 12);

export function receiptOf(info: ObjectInfo, destination: Pick<BucketArn, 'arn'>): Receipt {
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
  const hasRules = hasHadRules(container) && isAtHome(container);
  const rules = hasRules ? rulesFor(container, version) : [];
  const statuses = rules.map(({ destination }) => receiptOf(info, destination).status);
  if (statuses.includes('FAILED')) return 'FAILED';
  if (statuses.includes('PENDING')) return 'PENDING';
  const abandoned = hasRules && rules.length === 0 ? abandonedFor(container, version) : [];
  if (abandoned.some((arn) => receiptOf(info, { arn }).replicaId === '')) return 'FAILED';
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
  { regions }: Pick<ObjectService, 'regions'>,
  { container, info }: { readonly container: Container; readonly info: ObjectInfo },
): Fields {
  const status =
    replicationStatus(container, { info, isDeleteMarker: false }) ??
    (regionsOf(container) && regions.joined?.statusOf(container, info));
  return status === undefined ? headers : { ...headers, 'x-amz-replication-status': status };
}
