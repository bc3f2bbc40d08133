/** The codec of the change feed's messages, which are nested in device scans. */

import type { RowKey } from '../device-data.ts';
import {
  type ChangedRow,
  deviceScanEntriesMax,
  type FeedPage,
  type FeedRequest,
} from '../device-scan.ts';
import { noVersion } from '../versions.ts';
import { badMessage, type Decoder } from './decoder.ts';
import type { Encoder } from './encoder.ts';
import { readKey, readVersionField, writeKey, writeVersionField } from './messages.ts';

export function writeKeyAndVersion(to: Encoder, field: number, row: ChangedRow): void {
  const start = to.begin(field);
  writeKey(to, 1, row.key);
  writeVersionField(to, 2, row.version);
  to.end(start);
}

export function readKeyAndVersion(from: Decoder): ChangedRow {
  let key: RowKey | undefined;
  let version = noVersion;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readKey(from.message());
    else if (field === 2) version = readVersionField(from.message());
    else from.skip();
  }
  if (key === undefined) throw badMessage('a row without key');
  return { key, version };
}

export function writeFeedRequest(to: Encoder, field: number, request: FeedRequest): void {
  const start = to.begin(field);
  to.string(1, request.after);
  to.string(2, request.trim);
  to.string(3, request.newId);
  to.uint(4, request.limit);
  to.end(start);
}

export function readFeedRequest(from: Decoder): FeedRequest {
  const request = { after: '', trim: '', newId: '', limit: 0 };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) request.after = from.string();
    else if (field === 2) request.trim = from.string();
    else if (field === 3) request.newId = from.string();
    else if (field === 4) request.limit = from.uint32();
    else from.skip();
  }
  return request;
}

export function writeFeedPage(to: Encoder, field: number, page: FeedPage): void {
  const start = to.begin(field);
  for (const change of page.changes) writeKeyAndVersion(to, 1, change);
  to.string(2, page.cursor);
  to.bool(3, page.more);
  to.bool(4, page.hasGap);
  to.end(start);
}

export function readFeedPage(from: Decoder): FeedPage {
  const changes: ChangedRow[] = [];
  const page = { changes, cursor: '', more: false, hasGap: false };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) changes.push(readKeyAndVersion(from.message()));
    else if (field === 2) page.cursor = from.string();
    else if (field === 3) page.more = from.bool();
    else if (field === 4) page.hasGap = from.bool();
    else from.skip();
    if (changes.length > deviceScanEntriesMax) throw badMessage('too many feed entries');
  }
  return page;
}
