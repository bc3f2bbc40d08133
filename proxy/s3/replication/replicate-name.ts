/** Replicates a key's pending versions to one bucket, oldest first, and records receipts. */

import { Failure, isFailure } from '#common';
import { uriEncode } from '#common/http/uri-encode';
import {
  encryptionField,
  importOriginOf,
  mayBeImported,
  type ObjectRef,
  withdrawnAtSource,
} from '#objects';
import { findAuthorRequest } from '../access/delegation.ts';
import { replicationDocument } from '../config/replication.ts';
import { Permit } from '../dispatch/permit.ts';
import { checkMayReadSource, checkMayWriteForeign } from './author-rights.ts';
import { checkMayReplicate, getDestination } from './destination-bucket.ts';
import { hasForeignVersion, writeForeignReplica } from './foreign-replica.ts';
import { hasLocalVersion, writeLocalReplica } from './local-replica.ts';
import type { ReplicaSource, ReplicationParts } from './replica-source.ts';
import { rulesFor } from './selection.ts';
import { type Receipt, receiptFields, receiptOf } from './status.ts';

interface Sending {
  readonly arn: string;
  readonly signal: AbortSignal;
}

export async function replicateName(
  parts: ReplicationParts,
  ref: ObjectRef,
  sending: Sending,
): Promise<void> {
  const { sources, isWaiting } = await openSources(parts, ref, sending);
  const newest = sources.findLast(isReplicable);
  // A store with IDs of its own makes the last upload current, so the newest version is sent again.
  if (newest?.rule.destination.target && !['', newest.order].includes(newest.replicaId))
    if (sources.some((source) => source.replicaId === '' && isReplicable(source))) {
      await note(parts, newest, { status: 'PENDING', replicaId: '' });
      [newest.status, newest.replicaId] = ['PENDING', ''];
    }
  for (const source of sources) if (source.status !== 'COMPLETED') await replicate(parts, source);
  if (isWaiting) throw withdrawnAtSource(ref.name);
}

/** Oldest first. Of the versions that have a replica, only the newest is kept in memory. */
async function openSources(parts: ReplicationParts, ref: ObjectRef, { arn, signal }: Sending) {
  const sources = [];
  let [hasNewest, isWaiting, hasNewerOriginal] = [false, false, false];
  for await (const version of parts.objects.versions.list(ref))
    for (const rule of rulesFor(ref.container, version).toReversed()) {
      if (rule.destination.arn !== arn) continue;
      const source = {
        ...version,
        ...receiptOf(version.info, rule.destination),
        ref: { ...ref, versionId: version.info.versionId ?? 'null' },
        rule,
        signal,
      };
      if (mayBeImported(ref.container, source.info, source.order) && isReplicable(source)) {
        const next = await checkImported(parts, source, hasNewerOriginal);
        isWaiting ||= next === 'wait';
        if (next !== 'proceed') continue;
        hasNewerOriginal ||=
          source.ref.versionId !== 'null' && source.replicaId === ownIdOf(source);
      }
      const lacksReplica = rule.destination.target !== '' && source.replicaId === '';
      if (!hasNewest || lacksReplica || source.status !== 'COMPLETED') sources.push(source);
      hasNewest ||= isReplicable(source);
    }
  return { sources: sources.reverse(), isWaiting };
}

type Pending = ReplicaSource & { status: Receipt['status']; replicaId: string };

const ownIdOf = ({ ref }: ReplicaSource) => uriEncode(ref.versionId, false);

/** If the destination has the original of an imported version, that becomes its replica. */
async function checkImported(
  parts: ReplicationParts,
  source: Pending,
  hasNewerOriginal: boolean,
): Promise<'proceed' | 'wait' | 'leave'> {
  if (source.replicaId !== '') return 'proceed';
  const { ref, info, rule, isDeleteMarker } = source;
  const { target, bucket, arn } = rule.destination;
  const has = target === '' ? hasLocalVersion : hasForeignVersion;
  const found = await asAuthor(parts, source, async () => {
    const destination = { bucket, hasVersion: () => has(parts, source) };
    const at = await parts.objects.findAtDestination({ ...ref, info }, destination);
    if (at !== 'unknown') return at;
    const message = `${arn} may be the source that ${ref.name} was imported from, and refuses to say which versions it has. Allow the target's key s3:GetObjectVersion and s3:ListBucket`;
    throw new Failure('denied', 'replication-refused', message);
  });
  if (found === 'withdrawn') return 'wait';
  if (found === 'present') {
    // Tags and locks that a client has set are replicated, but never the imported values.
    const isChanged = !isDeleteMarker && target !== '' && importOriginOf(info) === undefined;
    [source.status, source.replicaId] = [isChanged ? 'PENDING' : 'COMPLETED', ownIdOf(source)];
    await note(parts, source, source);
    return 'proceed';
  }
  // The destination has deleted this version, and would make it current if it came again.
  if (!hasNewerOriginal) return 'proceed';
  await fail(parts, source);
  return 'leave';
}

async function replicate(parts: ReplicationParts, source: Pending): Promise<void> {
  if (!isReplicable(source)) return await fail(parts, source);
  // Without its receipt, the version would be sent again and again.
  await parts.objects.versions.checkHandoffs(source.ref);
  const write = source.rule.destination.target === '' ? writeLocalReplica : writeForeignReplica;
  await asAuthor(parts, source, async () =>
    note(parts, source, { status: 'COMPLETED', replicaId: await write(parts, source) }),
  );
}

/** A refusal marks the version as failed. Undefined if the version was deleted meanwhile. */
async function asAuthor<T>(
  parts: ReplicationParts,
  source: Pending,
  act: () => Promise<T>,
): Promise<T | undefined> {
  source.signal.throwIfAborted();
  try {
    await checkAuthor(parts, source);
    return await act();
  } catch (error) {
    if (isFailure(error) && error.code === 'version-missing') return undefined;
    if (isFailure(error, 'denied') || isFailure(error, 'invalid')) await fail(parts, source);
    throw error;
  }
}

async function fail(parts: ReplicationParts, source: Pending): Promise<void> {
  if (source.status !== 'FAILED') await note(parts, source, { ...source, status: 'FAILED' });
}

/** The rules stop for a version if their author may no longer read it or write its replica. */
async function checkAuthor(parts: ReplicationParts, version: ReplicaSource): Promise<void> {
  const { ref, rule, info, isDeleteMarker } = version;
  const { container: source, name: key } = ref;
  const text = source.system[replicationDocument.field] ?? '';
  const request = await findAuthorRequest(parts, source, { name: 'replication', text });
  if (request === undefined) return;
  const permit = new Permit(request);
  checkMayReadSource(permit, source, { key, info });
  const action = isDeleteMarker ? 's3:ReplicateDelete' : 's3:ReplicateObject';
  const { destination } = rule;
  if (destination.target !== '')
    return checkMayWriteForeign(permit, { source, destination, action, selected: { key } });
  const { objects, clock } = parts;
  const target = await getDestination(objects, { source, rule, key, clock, isDeleteMarker });
  checkMayReplicate(permit, target, action, { key });
}

function note(
  { objects }: ReplicationParts,
  { ref, info, rule }: ReplicaSource,
  receipt: Receipt,
): Promise<void> {
  return objects.versions.annotate(ref, receiptFields(info, rule.destination, receipt));
}

/**
 * Swift's manifests and symlinks refer to other containers. In a URL, a key with dot segments could
 * leave the bucket that the operator allows.
 */
function isReplicable({ info, rule }: ReplicaSource): boolean {
  if (info.kind !== 'plain' && info.kind !== 'multipart') return false;
  if (rule.destination.target === '') return true;
  return info.system[encryptionField] !== 'SSE-C' && !/(^|\/)\.\.?(\/|$)/.test(info.name);
}
