/** Deleting many objects and containers in one request. */

import { Buffer } from 'node:buffer';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { trimBlanks } from '#common/http/header-text';
import type { Reply } from '../../exchange.ts';
import { isSuccess, refusal, renderFailure, renderingFailures, statusLine } from '../refusal.ts';
import { subRequest } from '../sub-request.ts';
import type { Query, SwiftPath } from '../swift-path.ts';
import { type SwiftHandler, type SwiftRequest, ticketOf } from '../swift-request.ts';
import { decodePercent, encodePercent } from '../text.ts';
import { textOfBody } from '../text-of-body.ts';
import { renderReport, reportFormat } from './bulk-report.ts';

export const deletesMax = 10_000;
const failuresMax = 1_000;
export const inFlightMax = 16;
const lineBytesMax = 1024 + 256 + 2;
const listBytesMax = deletesMax * 3 * 300;

/** `POST /v1/account?bulk-delete`: one percent-encoded name per line. Objects are deleted first. */
export async function bulkDelete(request: SwiftRequest, next: SwiftHandler): Promise<Reply> {
  const tally = new DeleteTally();
  try {
    const targets = await readNames(request);
    const isObject = ({ path }: Target) =>
      path?.replace(/^\/+|(?<!\/)\/+$/g, '').includes('/') === true;
    await deleteAll(request, next, targets.filter(isObject), tally);
    const containers = targets.filter((target) => !isObject(target));
    await deleteAll(request, next, containers, tally);
    return tally.report(request);
  } catch (error) {
    return tally.stopped(request, error);
  }
}

async function readNames({ exchange }: SwiftRequest): Promise<readonly Target[]> {
  const type = exchange.headers['content-type'];
  if (type !== undefined && !type.startsWith('text/plain')) throw refusal('not-acceptable');
  if (exchange.body.length === undefined && exchange.headers['transfer-encoding'] !== 'chunked')
    throw refusal('length-required');
  const text = asUtf8(await exchange.body.whole(listBytesMax)).toString('latin1');
  const names: string[] = [];
  // Empty lines are not counted, so they must not be collected.
  for (const [line] of text.matchAll(/[^\t-\r ][^\n]*/g)) {
    const encoded = trimBlanks(line);
    if (encoded.length > lineBytesMax * 3) throw refusal('bad-request', 'Invalid File Name');
    if (encoded.includes('\r'))
      throw refusal(
        'bad-request',
        'The list of names has a carriage return inside a line: end lines with LF or CRLF',
      );
    names.push(encoded);
    if (names.length > deletesMax)
      throw refusal('too-large', `Maximum Bulk Deletes: ${deletesMax} per request`);
  }
  return names.map((name) => {
    const path = decodePercent(name);
    return { name: path === undefined ? reencode(name) : encodePercent(path), path };
  });
}

/** Decodes UTF-16 and byte order marks. Otherwise, invalid names are reported individually. */
function asUtf8(list: Buffer): Buffer {
  const isMarked = /^(efbbbf|fffe|feff|00|..00)/.test(list.toString('hex', 0, 3));
  return isMarked ? Buffer.from(textOfBody(list, 'The list')) : list;
}

/** Percent-encodes a name that is not UTF-8, for the report. */
function reencode(name: string): string {
  const bytes = Buffer.from(
    name.replace(/%([0-9a-fA-F]{2})/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1',
  );
  const plain = (byte: number) => /[A-Za-z0-9_.\-~/]/.test(String.fromCharCode(byte));
  return [...bytes]
    .map((byte) =>
      plain(byte)
        ? String.fromCharCode(byte)
        : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`,
    )
    .join('');
}

export interface Target {
  readonly name: string;
  /** `container[/object]`; undefined when it cannot be decoded. */
  readonly path: string | undefined;
  readonly query?: Query;
  /** The expected ETags. An object with another ETag is kept, and counts as not found. */
  readonly ifMatch?: readonly string[];
}

export class DeleteTally {
  private deleted = 0;
  private notFound = 0;
  private readonly errors: (readonly [string, string])[] = [];
  private worst = 400;

  get failed(): number {
    return this.errors.length;
  }

  get hasServerError(): boolean {
    return this.worst >= 500;
  }

  count(wasThere: boolean): void {
    if (wasThere) this.deleted += 1;
    else this.notFound += 1;
  }

  fail(name: string, status: number, text = statusLine(status)): void {
    this.errors.push([name, text]);
    if (status >= 500) this.worst = 502;
  }

  report(request: SwiftRequest): Reply {
    if (this.errors.length > 0) return this.render(request, this.worst, '');
    const nothing = this.deleted === 0 && this.notFound === 0;
    return this.render(request, nothing ? 400 : 200, nothing ? 'Invalid bulk delete.' : '');
  }

  /** Reports a failure of the whole request, along with the deletions so far. */
  stopped(request: SwiftRequest, error: unknown): Reply {
    const reply = renderFailure(error);
    if (reply.status === 500) throw error;
    return this.render(request, reply.status, typeof reply.body === 'string' ? reply.body : '');
  }

  private render({ exchange }: SwiftRequest, status: number, body: string): Reply {
    const fields = {
      'Response Status': statusLine(status),
      'Response Body': body,
      'Number Deleted': this.deleted,
      'Number Not Found': this.notFound,
    };
    const format = reportFormat(exchange);
    const text = renderReport(format, fields, this.errors, 'delete');
    return { status: 200, headers: { 'Content-Type': format }, body: text };
  }
}

export async function deleteAll(
  request: SwiftRequest,
  next: SwiftHandler,
  targets: readonly Target[],
  tally: DeleteTally,
): Promise<void> {
  for (let at = 0; at < targets.length; at += inFlightMax) {
    if (tally.failed >= failuresMax) throw refusal('bad-request', 'Max delete failures exceeded');
    // Denied deletions never wait for I/O, so this yields to other requests.
    if (at > 0) await nextTurn();
    const batch = targets.slice(at, at + inFlightMax);
    await Promise.all(batch.map((target) => deleteOne(request, next, target, tally)));
  }
}

async function deleteOne(
  request: SwiftRequest,
  next: SwiftHandler,
  { name, path, query, ifMatch }: Target,
  tally: DeleteTally,
): Promise<void> {
  if (path === undefined) return tally.fail(name, 412);
  const sub = {
    method: 'DELETE',
    path: splitPath(request.path.account, path),
    ...(query === undefined ? {} : { query }),
    ...(ifMatch === undefined ? {} : { internal: { ifMatch } }),
  };
  const reply = await ticketOf(request).part(() =>
    renderingFailures(() => next(subRequest(request, sub))),
  );
  if (isSuccess(reply)) tally.count(true);
  else if (reply.status === 404 || (reply.status === 412 && ifMatch !== undefined))
    tally.count(false);
  else tally.fail(name, reply.status);
}

export function splitPath(account: string, path: string): SwiftPath {
  const plain = path.replace(/^\/+/, '');
  const cut = plain.indexOf('/');
  if (cut < 0 || cut === plain.length - 1)
    return { account, container: cut < 0 ? plain : plain.slice(0, cut) };
  return { account, container: plain.slice(0, cut), object: plain.slice(cut + 1) };
}
