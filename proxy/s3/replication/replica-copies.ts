/** The destinations of S3 replication, as a source for the repair of lost data. */
import { type Clock, isFailure } from '#common';
import type { CopySource, VersionCopy } from '#objects';
import { getDestination } from './destination-bucket.ts';
import { getStore, senderTo } from './foreign-replica.ts';
import type { ReplicaSource, ReplicationParts } from './replica-source.ts';
import { allRules } from './selection.ts';
import { receiptOf } from './status.ts';

type Parts = Pick<ReplicationParts, 'objects' | 'foreignStores'> & { readonly clock: Clock };
type Replica = Pick<ReplicaSource, 'ref' | 'rule' | 'replicaId'>;

const rangeBytesMax = 8 * 1024 * 1024;

/** A version's receipt names its replica. A disabled rule still says where the replica is. */
export const replicaCopies =
  (parts: Parts): CopySource =>
  async (container, info) => {
    const rules = new Map(allRules(container).map((rule) => [rule.destination.arn, rule]));
    const ref = { container, name: info.name, versionId: info.versionId ?? 'null' };
    return [...rules.values()].flatMap((rule) => {
      const { replicaId } = receiptOf(info, rule.destination);
      const { target, bucket } = rule.destination;
      if (replicaId === '') return [];
      const replica = { ref, rule, replicaId };
      return target === ''
        ? { name: `bucket ${bucket}`, copies: () => localCopies(parts, replica) }
        : {
            name: `bucket ${bucket} of replication target ${target}`,
            copies: () => foreignCopies(parts, replica),
          };
    });
  };

async function* localCopies(
  { objects, clock }: Parts,
  { ref, rule, replicaId: versionId }: Replica,
): AsyncGenerator<VersionCopy, void> {
  const { name } = ref;
  const container = await getDestination(objects, {
    source: ref.container,
    rule,
    key: name,
    clock,
  });
  try {
    const { read } = await objects.objects.get({ container, name }, { versionId });
    yield { isDecrypted: true, read };
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
  }
}

async function* foreignCopies(parts: Parts, replica: Replica): AsyncGenerator<VersionCopy, void> {
  const send = senderTo(await getStore(parts, replica), replica);
  // The receipt has the ID in its encoded form.
  const query = `?versionId=${replica.replicaId}`;
  if ((await send(query, { method: 'HEAD' }, [404])).status === 404) return;
  yield {
    isDecrypted: true,
    async *read(offset, length) {
      for (let at = offset; at < offset + length; at += rangeBytesMax) {
        const range = `bytes=${at}-${Math.min(at + rangeBytesMax, offset + length) - 1}`;
        yield (await send(query, { method: 'GET', headers: { range } })).body;
      }
    },
  };
}
