/** The codec of handshakes, failures, and the requests and replies for single rows. */
import { Failure, type FailureKind, messageOf } from '#common';
import type { Row, RowKey } from '../device-data.ts';
import type { AcceptOutcome, PrepareOutcome, RowParts } from '../device-service.ts';
import { noVersion, type Version } from '../versions.ts';
import { badMessage, type Decoder } from './decoder.ts';
import type { Encoder } from './encoder.ts';
import { frameKind } from './frames.ts';
import { readKey, readRow, readVersionField, writeRow, writeVersionField } from './messages.ts';

export interface Greeting {
  readonly protocol: number;
  readonly cluster: string;
  /** The caller's name in a hello. Empty in a welcome. */
  readonly client: string;
  /** The served devices in a welcome. Empty in a hello. */
  readonly devices: readonly number[];
  /** Welcome: the same port serves both transports. */
  readonly offersGrpc?: boolean;
  /** Welcome: the node answers `write_row`. */
  readonly ownsRows?: boolean;
  /** The epoch of the sender's ring, 0 while unknown. */
  readonly ringEpoch: number;
}

export function writeHello(to: Encoder, greeting: Greeting): void {
  const start = to.begin(frameKind.hello);
  to.uint(1, greeting.protocol);
  to.string(2, greeting.cluster);
  to.string(3, greeting.client);
  to.uint(4, greeting.ringEpoch);
  to.end(start);
}

export function writeWelcome(to: Encoder, greeting: Greeting): void {
  const start = to.begin(frameKind.welcome);
  to.uint(1, greeting.protocol);
  to.string(2, greeting.cluster);
  // Not packed, which would need a nested length. There are few devices.
  for (const device of greeting.devices) to.element(3, device);
  to.uint(4, greeting.ringEpoch);
  to.bool(5, greeting.offersGrpc === true);
  to.bool(6, greeting.ownsRows === true);
  to.end(start);
}

const devicesMax = 65_536;

export function readGreeting(kind: number, from: Decoder): Greeting {
  let protocol = 0;
  let cluster = '';
  let client = '';
  const devices: number[] = [];
  let ringEpoch = 0;
  let offersGrpc = false;
  let ownsRows = false;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) protocol = from.uint32();
    else if (field === 2) cluster = from.string();
    else if (field === 3 && kind === frameKind.hello) client = from.string();
    else if (field === 3) {
      if (devices.length >= devicesMax) throw badMessage('too many devices');
      devices.push(...from.uints());
    } else if (field === 4) ringEpoch = from.uint();
    else if (field === 5 && kind === frameKind.welcome) offersGrpc = from.bool();
    else if (field === 6 && kind === frameKind.welcome) ownsRows = from.bool();
    else from.skip();
  }
  const offers = { ...(offersGrpc && { offersGrpc }), ...(ownsRows && { ownsRows }) };
  return { protocol, cluster, client, devices, ringEpoch, ...offers };
}

export function writeFailed(to: Encoder, error: unknown): void {
  const start = to.begin(frameKind.failed);
  if (error instanceof Failure) {
    to.string(1, error.kind);
    to.string(2, error.code);
    to.string(3, error.message.toWellFormed().slice(0, messageLengthMax));
    to.bool(4, error.facts.isReclaiming === true);
  } else {
    to.string(1, 'bug');
    to.string(2, 'device-bug');
    to.string(3, messageOf(error).toWellFormed().slice(0, messageLengthMax));
  }
  to.end(start);
}

const messageLengthMax = 2000;

const kinds: readonly FailureKind[] = [
  'invalid',
  'denied',
  'missing',
  'conflict',
  'busy',
  'unreachable',
  'corrupt',
  'closed',
  'bug',
];

export function readFailed(from: Decoder): Failure {
  let kind: FailureKind = 'bug';
  let code = 'unknown';
  let message = '';
  let isReclaiming = false;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) {
      const text = from.string();
      kind = kinds.find((known) => known === text) ?? 'bug';
    } else if (field === 2) code = from.string();
    else if (field === 3) message = from.string();
    else if (field === 4) isReclaiming = from.bool();
    else from.skip();
  }
  return new Failure(kind, code, message, isReclaiming ? { facts: { isReclaiming } } : {});
}

export function readReadRow(from: Decoder): RowParts & { readonly key: RowKey } {
  let key: RowKey | undefined;
  let historySince: Version | undefined;
  let body = false;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readKey(from.message());
    else if (field === 2) body = from.bool();
    else if (field === 3) historySince = readVersionField(from.message());
    else from.skip();
  }
  if (key === undefined) throw badMessage('a read without key');
  return historySince === undefined ? { key, body } : { key, body, historySince };
}

export function readPrepare(from: Decoder): { readonly key: RowKey; readonly ballot: Version } {
  let key: RowKey | undefined;
  let ballot = noVersion;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readKey(from.message());
    else if (field === 2) ballot = readVersionField(from.message());
    else from.skip();
  }
  if (key === undefined) throw badMessage('a prepare without key');
  return { key, ballot };
}

export function writeRowReply(
  to: Encoder,
  kind: number,
  row: Row | undefined,
  { supersededBy, refilling = false }: Partial<Omit<RowReply, 'row'>> = {},
): void {
  const start = to.begin(kind);
  if (row !== undefined) writeRow(to, 1, row);
  if (supersededBy !== undefined) writeVersionField(to, 2, supersededBy);
  to.bool(3, refilling);
  to.end(start);
}

interface RowReply {
  readonly row: Row | undefined;
  readonly supersededBy: Version | undefined;
  readonly refilling: boolean;
}

export function readRowReply(from: Decoder): RowReply {
  let row: Row | undefined;
  let supersededBy: Version | undefined;
  let refilling = false;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) row = readRow(from.message());
    else if (field === 2) supersededBy = readVersionField(from.message());
    else if (field === 3) refilling = from.bool();
    else from.skip();
  }
  return { row, supersededBy, refilling };
}

export function acceptOutcome(reply: RowReply): AcceptOutcome {
  if (reply.supersededBy !== undefined) return { outcome: 'superseded', by: reply.supersededBy };
  return { outcome: 'ok', previous: reply.row, ...(reply.refilling ? { refilling: true } : {}) };
}

export function prepareOutcome(reply: RowReply): PrepareOutcome {
  if (reply.supersededBy !== undefined) return { outcome: 'superseded', by: reply.supersededBy };
  return { outcome: 'promised', row: reply.row };
}
