/** Renders an S3 event message, version 2.1. */

import { uriEncode } from '#common/http/uri-encode';
import { ownerId } from '../access/owner-id.ts';
import { regionName } from '../request/region.ts';
import type { S3Request } from '../request/request.ts';
import type { BucketEvent } from './notifier.ts';

export interface EventDetails {
  readonly happened: BucketEvent;
  readonly request: S3Request | undefined;
  readonly configurationId: string;
  readonly region: string;
  readonly nowUs: number;
  /** Orders the events of one key. */
  readonly sequencer: string;
}

export function eventDocument(details: EventDetails): string {
  const { happened, request, configurationId, nowUs, sequencer } = details;
  const { container, event, key, size, etag, versionId } = happened;
  const owner = { principalId: ownerId(container.account) };
  const record = {
    eventVersion: '2.1',
    eventSource: 'aws:s3',
    awsRegion: regionName(details.region),
    eventTime: new Date(nowUs / 1000).toISOString(),
    eventName: event,
    userIdentity: { principalId: request?.caller?.identity.userId ?? 'anonymous' },
    requestParameters: { sourceIPAddress: request?.clientIp ?? '' },
    responseElements: { 'x-amz-request-id': request?.requestId ?? '' },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId,
      bucket: { name: container.name, ownerIdentity: owner, arn: `arn:aws:s3:::${container.name}` },
      object: {
        key: uriEncode(key, true).replaceAll('%20', '+'),
        ...(size === undefined ? {} : { size }),
        ...(etag === undefined ? {} : { eTag: etag }),
        ...(versionId === undefined ? {} : { versionId }),
        sequencer,
      },
    },
  };
  return JSON.stringify({ Records: [record] });
}
