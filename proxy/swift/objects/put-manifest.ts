/** PUT of a static large object: verifies every segment, and stores the resolved manifest. */

import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { isFailure, Pacer } from '#common';
import { type ManifestSegment, manifestBytesMax, type ObjectInfo, publicEtag } from '#objects';
import type { Reply } from '../../exchange.ts';
import { writtenAt } from '../containers/synced-writes.ts';
import type { NewObject } from '../dispatch/find-object.ts';
import { withHeartbeat } from '../heartbeat.ts';
import { reasonOf, refusal, SwiftRefusal, statusLine, statusOf } from '../refusal.ts';
import { quotaOf } from '../stages/claim-quota.ts';
import {
  headerOf,
  type ObjectRequest,
  type OperationServices,
  ticketOf,
} from '../swift-request.ts';
import { encodePercent, isoTime, isTrue } from '../text.ts';
import { type ReportErrors, type ReportFormat, renderReport, reportFormat } from './bulk-report.ts';
import { stripQuotes } from './conditional.ts';
import { encryptionOf } from './encryption.ts';
import {
  checkObjectName,
  created,
  readFields,
  readPutConditions,
  requireLength,
} from './object-fields.ts';
import { type DeclaredSegment, parseManifest, resolveRange } from './slo-manifest.ts';

const headsInFlightMax = 16;

export async function putManifest(
  request: ObjectRequest,
  services: OperationServices,
  place: NewObject,
): Promise<Reply> {
  const { exchange, path, query } = request;
  requireLength(exchange, manifestBytesMax);
  checkObjectName(path.object);
  const body = await exchange.body.whole(manifestBytesMax);
  const declared = parseManifest(body, `${path.container}/${path.object}`);
  const store = () => storeManifest(request, services, place, declared);
  if (!isTrue(query.get('heartbeat'))) return await store();
  const format = reportFormat(exchange);
  return {
    status: 202,
    headers: { 'Content-Type': format },
    body: withHeartbeat(services.clock, () => outcomeOf(store, format)),
  };
}

async function storeManifest(
  request: ObjectRequest,
  services: OperationServices,
  place: NewObject,
  declared: readonly DeclaredSegment[],
): Promise<Reply> {
  const { exchange, path } = request;
  const { container } = place;
  const describe: Describe = (name) => {
    const cut = name.indexOf('/');
    const { account } = path;
    const segment = { account, container: name.slice(0, cut), object: name.slice(cut + 1) };
    return ticketOf(request).part(() => place.describeSegment(segment));
  };
  const resolved = await findSegments(describe, services, declared);
  const problems = resolved.flatMap(({ problems: each }) => each);
  if (problems.length > 0) throw new ManifestProblems(problems, reportFormat(exchange));
  const segments = resolved.map(({ segment }) => segment);
  const size = resolved.reduce((sum, { length }) => sum + length, 0);
  const etag = manifestEtag(segments);
  const header = headerOf(exchange, 'etag');
  if (header && stripQuotes(header).toLowerCase() !== etag) throw refusal('unprocessable');
  const fields = readFields(exchange, path.object, services.clock);
  const conditions = readPutConditions(request);
  const encryption = await encryptionOf(services);
  const { info } = await services.objects.objects.put({
    container,
    name: path.object,
    ...fields,
    system: { 'slo-etag': etag, 'slo-size': String(size) },
    kind: 'slo',
    ...quotaOf(request),
    ...writtenAt(request),
    body: Buffer.from(JSON.stringify(segments)),
    ...(conditions === undefined ? {} : { conditions }),
    ...(encryption === undefined ? {} : { encryption }),
  });
  return created(info, `"${etag}"`);
}

async function outcomeOf(store: () => Promise<Reply>, format: ReportFormat): Promise<string> {
  try {
    const { headers, status } = await store();
    const fields = {
      'Response Status': statusLine(status),
      Etag: String(headers.Etag ?? ''),
      'Last Modified': String(headers['Last-Modified'] ?? ''),
      'Response Body': '',
    };
    return renderReport(format, fields, [], 'upload');
  } catch (error) {
    const status = statusOf(error);
    const problems = error instanceof ManifestProblems ? error.problems : [];
    const fields = { 'Response Status': statusLine(status), 'Response Body': reasonOf(status) };
    return renderReport(format, fields, problems, 'upload');
  }
}

class ManifestProblems extends SwiftRefusal {
  readonly problems: ReportErrors;

  constructor(problems: ReportErrors, format: ReportFormat) {
    const text = renderReport(format, {}, problems, 'upload');
    super('bad-request', text, { 'Content-Type': format });
    this.problems = problems;
  }
}

interface ResolvedSegment {
  readonly segment: ManifestSegment;
  /** The bytes that the segment adds to the large object. */
  readonly length: number;
  readonly problems: readonly (readonly [string, string])[];
}

/** Takes `container/object`. */
type Describe = (name: string) => Promise<ObjectInfo>;

async function findSegments(
  describe: Describe,
  services: OperationServices,
  declared: readonly DeclaredSegment[],
): Promise<readonly ResolvedSegment[]> {
  const resolved: ResolvedSegment[] = [];
  const pacer = new Pacer(services.clock);
  for (let at = 0; at < declared.length; at += headsInFlightMax) {
    await pacer.pause();
    const batch = declared.slice(at, at + headsInFlightMax);
    const lookups = batch.map((segment, index) =>
      findSegment(describe, segment, at + index === declared.length - 1),
    );
    resolved.push(...(await Promise.all(lookups)));
  }
  return resolved;
}

async function findSegment(
  describe: Describe,
  declared: DeclaredSegment,
  isLast: boolean,
): Promise<ResolvedSegment> {
  if (declared.path === undefined) {
    const length = Buffer.byteLength(declared.data, 'base64');
    return { segment: { data: declared.data }, length, problems: [] };
  }
  const name = encodePercent(declared.rawPath);
  try {
    const info = await describe(declared.path);
    return checkSegment(declared, info, isLast);
  } catch (error) {
    if (!isFailure(error) || statusOf(error) >= 500) throw error;
    return { segment: {}, length: 0, problems: [[name, statusLine(statusOf(error))]] };
  }
}

function checkSegment(
  declared: Extract<DeclaredSegment, { readonly path: string }>,
  info: ObjectInfo,
  isLast: boolean,
): ResolvedSegment {
  const problems: (readonly [string, string])[] = [];
  const name = encodePercent(declared.rawPath);
  const size = info.kind === 'slo' ? Number(info.system['slo-size'] ?? 0) : info.size;
  const etag = publicEtag(info);
  let length = size;
  let range: string | undefined;
  if (declared.range !== undefined) {
    const bounds = resolveRange(declared.range, size);
    if (bounds === undefined) problems.push([name, 'Unsatisfiable Range']);
    else {
      length = bounds.last - bounds.first + 1;
      if (length !== size) range = `${bounds.first}-${bounds.last}`;
    }
  }
  if (length < 1 && !isLast)
    problems.push([name, 'Too small; each segment must be at least 1 byte.']);
  if (declared.sizeBytes !== undefined && declared.sizeBytes !== size)
    problems.push([name, 'Size Mismatch']);
  if (declared.etag !== undefined && stripQuotes(declared.etag).toLowerCase() !== etag)
    problems.push([name, 'Etag Mismatch']);
  const segment: ManifestSegment = {
    name: `/${declared.path}`,
    bytes: size,
    hash: etag,
    content_type: info.contentType,
    last_modified: isoTime(info.modifiedUs),
    ...(range === undefined ? {} : { range }),
    ...(info.kind === 'slo' ? { sub_slo: true } : {}),
  };
  return { segment, length, problems };
}

/** MD5 over the segments' ETags; a range is part of what identifies its segment. */
function manifestEtag(segments: readonly ManifestSegment[]): string {
  const md5 = createHash('md5');
  for (const { data, hash, range } of segments) {
    const own =
      data === undefined ? (hash ?? '') : createHash('md5').update(data, 'base64').digest('hex');
    md5.update(range === undefined ? own : `${own}:${range};`);
  }
  return md5.digest('hex');
}
