/** Renders an event message: Amazon's version 2.1, or MinIO's. */

import { uriEncode } from '#common/http/uri-encode';
import { ownerId } from '../access/owner-id.ts';
import { minioMetadata } from '../minio/user-metadata.ts';
import { regionName } from '../request/region.ts';
import type { QueuedEvent, QueueEntry } from './queue-entry.ts';
import type { EventFormat } from './targets/definition.ts';

export interface EventContext {
  readonly format: EventFormat;
  readonly account: string;
  /** The setting, which may be empty. */
  readonly region: string;
}

export function eventDocument(
  entry: QueueEntry,
  event: QueuedEvent,
  context: EventContext,
): string {
  const record = recordOf(entry, event, context);
  if (context.format === 'amazon') return JSON.stringify({ Records: [record] });
  const { bucket, key, principal, sourceIp, userAgent } = entry;
  const { contentType, metadata = {} } = event;
  const { region } = context;
  const eventName = `s3:${event.name}`;
  const object = {
    ...record.s3.object,
    key: record.s3.object.key.replaceAll('/', '%2F'),
    contentType,
    userMetadata: contentType === undefined ? undefined : minioMetadata({ contentType, metadata }),
  };
  const minioRecord = {
    ...record,
    eventVersion: '2.0',
    eventSource: 'minio:s3',
    awsRegion: region,
    eventName,
    requestParameters: { principalId: principal, region, sourceIPAddress: sourceIp },
    s3: { ...record.s3, object },
    source: { host: sourceIp, port: '', userAgent },
  };
  return JSON.stringify({ EventName: eventName, Key: `${bucket}/${key}`, Records: [minioRecord] });
}

function recordOf(entry: QueueEntry, event: QueuedEvent, { account, region }: EventContext) {
  const { bucket } = entry;
  const { size, etag, versionId, sequencer } = event;
  const key = uriEncode(entry.key, true).replaceAll('%20', '+');
  const ownerIdentity = { principalId: ownerId(account) };
  return {
    eventVersion: '2.1',
    eventSource: 'aws:s3',
    awsRegion: regionName(region),
    eventTime: new Date(event.timeUs / 1000).toISOString(),
    eventName: event.name,
    userIdentity: { principalId: entry.principal },
    requestParameters: { sourceIPAddress: entry.sourceIp },
    responseElements: { 'x-amz-request-id': entry.requestId, 'x-amz-id-2': entry.hostId },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId: entry.rule,
      bucket: { name: bucket, ownerIdentity, arn: `arn:aws:s3:::${bucket}` },
      object: { key, size, eTag: etag, versionId, sequencer },
    },
  };
}
