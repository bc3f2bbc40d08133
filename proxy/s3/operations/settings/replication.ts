/** PutBucketReplication and DeleteBucketReplication. */

import { type Container, containerNameOf } from '#objects';
import { authorField, authorFields } from '../../access/delegation.ts';
import { readDocument } from '../../body/read-document.ts';
import { withChanges } from '../../config/bucket-document.ts';
import type { Configured } from '../../config/configured.ts';
import { type ReplicationRules, replicationDocument } from '../../config/replication.ts';
import type { ReplicationRule } from '../../config/replication-rule.ts';
import type { Operation, S3Services } from '../../context.ts';
import { limitFormerRules } from '../../replication/former-rules.ts';
import { selectionFields } from '../../replication/selection.ts';
import { emptyReply } from '../../reply/reply.ts';
import { invalidRequest, S3Failure } from '../../reply/s3-failure.ts';
import type { S3Request } from '../../request/request.ts';
import { checkStorageClass } from '../../storage-class.ts';
import { parseXml } from '../../xml/parse.ts';

export const putReplication: Operation<Configured> = async (request, services, bucket) => {
  const { schema, parse } = replicationDocument;
  const { objects, settings } = services;
  const container = bucket.container;
  const bytes = await readDocument(request, settings.documentBytesMax);
  if (bytes.length === 0) throw new S3Failure('MissingRequestBodyError');
  const document = parse(parseXml(bytes, schema));
  const destinations = new Set(document.rules.map(({ destination }) => destination.arn));
  request.trace.details = { destinations: [...destinations].join(',') };
  for (const rule of document.rules) await checkRule(rule, bucket, services);
  await objects.replication.follow(containerNameOf(container));
  await configure(container, document, request, services);
  return emptyReply(200);
};

export const deleteReplication: Operation = async (request, services, container) => {
  await configure(container, undefined, request, services);
  return emptyReply(204);
};

async function configure(
  container: Container,
  document: ReplicationRules | undefined,
  request: S3Request,
  { objects, buckets }: S3Services,
): Promise<void> {
  const { clock } = request;
  const text = document && replicationDocument.render(document);
  const stored = {
    [replicationDocument.field]: text,
    [authorField('replication')]: undefined,
    ...(text === undefined
      ? {}
      : authorFields(request, container.account, { name: 'replication', text })),
  };
  const progress = await objects.replication.progress();
  await buckets.update(container, (present) => {
    const now = { earliestUs: clock.earliestUs(), latestUs: clock.latestUs() };
    const selection = selectionFields(present, document?.rules ?? [], now, (former) =>
      limitFormerRules(present, former, progress),
    );
    return { system: withChanges(present.system, { ...selection, ...stored }) };
  });
}

async function checkRule(
  rule: ReplicationRule,
  { container, delegateReplication }: Configured,
  { settings, foreignStores }: S3Services,
): Promise<void> {
  const { destination, storageClass } = rule;
  if (destination.target === '' && storageClass !== undefined)
    checkStorageClass(storageClass, settings);
  await delegateReplication(rule);
  if (destination.target === '') return;
  if ((await foreignStores?.find(container.account, destination)) !== undefined) return;
  throw invalidRequest(
    `This project may not replicate to ${destination.arn}. Ask the operator for the configured targets and their buckets.`,
  );
}
