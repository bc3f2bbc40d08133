/** The fixed newstyle handshake: handles options until the client selects an export. */
import { Failure, isFailure } from '#common';
import {
  baseAllocation,
  baseAllocationId,
  blockSizes,
  exportNameBytesMax,
  handshakeFlag,
  info,
  initMagic,
  multiConnFlag,
  option,
  optionMagic,
  optionReply,
  optionReplyMagic,
  readOnlyFlags,
  structuredFlags,
  transmissionFlags,
} from '#common/nbd/protocol';
import type {
  ExportRequest,
  NbdAttachment,
  NbdClient,
  NbdExportInfo,
  NbdExports,
  NbdRelay,
} from './exports.ts';
import type { HandshakeInput } from './input.ts';

export interface Negotiated extends Pick<ExportRequest, 'structured' | 'contexts'> {
  readonly attachment: NbdAttachment | NbdRelay;
}

export type Handshake = (options: HandshakeOptions) => Promise<Negotiated | undefined>;

export interface HandshakeOptions {
  readonly input: HandshakeInput;
  readonly send: (bytes: Buffer) => void;
  readonly exports: NbdExports;
  readonly client: NbdClient;
  /** Refuses other options until STARTTLS. */
  readonly tlsNeeded: boolean;
  /** TLS clients must present a certificate or a pre-shared key. */
  readonly proofNeeded: boolean;
  /** Offers multi-conn for writable exports too. */
  readonly multiConnWrites: boolean;
  /** Upgrades the stream to TLS. Absent if TLS is not offered. */
  readonly secure?: () => Promise<Pick<NbdClient, 'tls' | 'identity' | 'subject'>>;
  /** Runs server-side work with the handshake timeout suspended. */
  readonly withoutTimeout: <T>(work: () => Promise<T>) => Promise<T>;
  readonly cut: () => void;
}

const optionBytesMax = 64 * 1024;
const optionsMax = 256;
/** Limit on unread input: one option, plus the first requests of a client that pipelines. */
export const handshakeBytesMax = 256 * 1024;

interface Session {
  client: NbdClient;
  structured: boolean;
  /** The selected meta contexts, and the export that they apply to. */
  contexts: { readonly name: string; readonly chosen: readonly (string | undefined)[] } | undefined;
  noZeroes: boolean;
}

/** Undefined if the client aborts. */
export async function negotiate(options: HandshakeOptions): Promise<Negotiated | undefined> {
  const { input, send } = options;
  const greeting = Buffer.alloc(18);
  initMagic.copy(greeting, 0);
  optionMagic.copy(greeting, 8);
  greeting.writeUInt16BE(handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes, 16);
  send(greeting);
  const flags = (await input.take(4)).readUInt32BE(0);
  if ((flags & ~3) !== 0) throw badHandshake('client-flags');
  const noZeroes = (flags & handshakeFlag.noZeroes) !== 0;
  const { client } = options;
  const session: Session = { client, structured: false, contexts: undefined, noZeroes };
  for (let count = 0; count < optionsMax; count++) {
    const header = await input.take(16);
    if (!header.subarray(0, 8).equals(optionMagic)) throw badHandshake('option-magic');
    const code = header.readUInt32BE(8);
    const length = header.readUInt32BE(12);
    if (length > optionBytesMax) {
      send(reply(code, optionReply.tooBig));
      throw badHandshake('option-too-big');
    }
    const data = await input.take(length);
    if (code === option.abort) {
      send(reply(code, optionReply.ack));
      return undefined;
    }
    const done = await answer(options, session, code, data);
    if (done !== undefined) return done;
  }
  throw badHandshake('too-many-options');
}

async function answer(
  options: HandshakeOptions,
  session: Session,
  code: number,
  data: Buffer,
): Promise<Negotiated | undefined> {
  const { send, exports } = options;
  if (code === option.startTls) {
    await startTls(options, session, data);
    return undefined;
  }
  if (options.tlsNeeded && !session.client.tls) {
    if (code === option.exportName) throw badHandshake('tls-required');
    send(reply(code, optionReply.tlsRequired));
    return undefined;
  }
  switch (code) {
    case option.exportName:
      return exportName(options, session, data);
    case option.go:
    case option.info:
      return infoOrGo(options, session, code, data);
    case option.list:
      await listExports(send, exports, session.client, data);
      return undefined;
    case option.structuredReply:
      if (data.length === 0) session.structured = true;
      send(reply(code, data.length === 0 ? optionReply.ack : optionReply.invalid));
      return undefined;
    case option.listMetaContext:
    case option.setMetaContext:
      await metaContext(options, session, code, data);
      return undefined;
    default:
      send(reply(code, optionReply.unsupported));
      return undefined;
  }
}

async function startTls(options: HandshakeOptions, session: Session, data: Buffer): Promise<void> {
  const { send, secure, input } = options;
  if (session.client.tls || data.length > 0) {
    send(reply(option.startTls, optionReply.invalid));
    return;
  }
  if (secure === undefined) {
    send(reply(option.startTls, optionReply.unsupported));
    return;
  }
  // Plaintext that followed STARTTLS must not be treated as protected (cf. CVE-2021-3716).
  if (input.rest().length > 0) throw badHandshake('bytes-before-tls');
  send(reply(option.startTls, optionReply.ack));
  const known = await secure();
  if (options.proofNeeded && known.identity === undefined && known.subject === undefined)
    throw badHandshake('no-client-proof');
  // The specification requires discarding options that were negotiated before TLS.
  session.client = { ...session.client, ...known };
  session.structured = false;
  session.contexts = undefined;
}

/** NBD_OPT_EXPORT_NAME has no error reply, so an unknown name closes the connection. */
async function exportName(
  options: HandshakeOptions,
  session: Session,
  data: Buffer,
): Promise<Negotiated> {
  if (data.length > exportNameBytesMax) throw badHandshake('export-name-too-long');
  const name = data.toString('utf8');
  const done = await attach(options, session, name);
  const { attachment } = done;
  const answer = Buffer.alloc(session.noZeroes ? 10 : 134);
  writeExport(answer, 0, {
    sizeBytes: attachment.device.sizeBytes,
    readOnly: attachment.readOnly,
    multiConn: offersMultiConn(options, attachment),
    structured: session.structured,
  });
  options.send(answer);
  return done;
}

async function infoOrGo(
  options: HandshakeOptions,
  session: Session,
  code: number,
  data: Buffer,
): Promise<Negotiated | undefined> {
  const { send, exports } = options;
  const request = parseInfoRequest(data);
  if (request === undefined) {
    send(reply(code, optionReply.invalid));
    return undefined;
  }
  const { name } = request;
  const terms = { ...request, structured: session.structured };
  if (code === option.info) {
    const exported = await exports.find(name, session.client);
    if (exported === undefined) send(reply(code, optionReply.unknown));
    else
      sendInfo(send, code, {
        ...terms,
        ...exported,
        multiConn: offersMultiConn(options, exported),
      });
    return undefined;
  }
  try {
    const offer = request.requests.includes(info.writeBack) && { canResend: true };
    const client = { ...session.client, ...offer };
    const done = await attach(options, { ...session, client }, name);
    const { device, readOnly, mustResend } = done.attachment;
    if (mustResend === true) send(reply(code, optionReply.info, infoType(info.writeBack)));
    const multiConn = offersMultiConn(options, done.attachment);
    sendInfo(send, code, { ...terms, sizeBytes: device.sizeBytes, readOnly, multiConn });
    return done;
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    // A forbidden export must look like a missing export. Any other reason is shown to the user.
    const reason = error.kind === 'missing' ? '' : error.sentence;
    send(reply(code, refusalOf(error), Buffer.from(reason)));
    return undefined;
  }
}

function refusalOf(failure: Failure): number {
  if (failure.kind === 'missing') return optionReply.unknown;
  return failure.kind === 'closed' ? optionReply.shutdown : optionReply.policy;
}

async function attach(
  options: HandshakeOptions,
  session: Session,
  name: string,
): Promise<Negotiated> {
  const { structured, client } = session;
  const mine = structured && session.contexts?.name === name ? session.contexts.chosen : [];
  return await openExport(options, { name, client, structured, contexts: mine });
}

/** Opens the export here, or a relay to the gateway that has its volume open. */
export async function openExport(
  { cut, exports, withoutTimeout }: HandshakeOptions,
  request: ExportRequest,
): Promise<Negotiated> {
  const { name, client, structured, contexts } = request;
  const here = () => exports.attach(name, { client, contexts: extraContexts(contexts), cut });
  const attachment = await withoutTimeout(() => exports.route?.(request, here) ?? here());
  return { attachment, structured, contexts };
}

/** The selected contexts other than `base:allocation`. */
export function extraContexts(chosen: ExportRequest['contexts']): string[] {
  return chosen.slice(1).filter((one) => one !== undefined);
}

function parseInfoRequest(
  data: Buffer,
): { readonly name: string; readonly requests: readonly number[] } | undefined {
  if (data.length < 6) return undefined;
  const nameLength = data.readUInt32BE(0);
  if (nameLength > exportNameBytesMax || data.length < nameLength + 6) return undefined;
  const count = data.readUInt16BE(4 + nameLength);
  if (data.length !== nameLength + 6 + count * 2) return undefined;
  const requests: number[] = [];
  for (let at = 0; at < count; at++) requests.push(data.readUInt16BE(nameLength + 6 + at * 2));
  return { name: data.toString('utf8', 4, 4 + nameLength), requests };
}

function sendInfo(
  send: (bytes: Buffer) => void,
  code: number,
  details: ExportDetails & { readonly name: string; readonly requests: readonly number[] },
): void {
  const { name, requests } = details;
  const exported = Buffer.alloc(12);
  exported.writeUInt16BE(info.export, 0);
  writeExport(exported, 2, details);
  send(reply(code, optionReply.info, exported));
  if (requests.includes(info.name))
    send(reply(code, optionReply.info, Buffer.concat([infoType(info.name), Buffer.from(name)])));
  const sizes = Buffer.alloc(14);
  sizes.writeUInt16BE(info.blockSize, 0);
  sizes.writeUInt32BE(blockSizes.min, 2);
  sizes.writeUInt32BE(blockSizes.preferred, 6);
  sizes.writeUInt32BE(blockSizes.max, 10);
  send(reply(code, optionReply.info, sizes));
  send(reply(code, optionReply.ack));
}

const infoType = (type: number): Buffer => Buffer.of(type >> 8, type & 0xff);

async function listExports(
  send: (bytes: Buffer) => void,
  exports: NbdExports,
  client: NbdClient,
  data: Buffer,
): Promise<void> {
  const listing = data.length === 0 ? exports.list(client) : undefined;
  if (listing === undefined) {
    send(reply(option.list, data.length === 0 ? optionReply.policy : optionReply.invalid));
    return;
  }
  for (const name of await listing) {
    const bytes = Buffer.from(name);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length, 0);
    send(reply(option.list, optionReply.server, Buffer.concat([length, bytes])));
  }
  send(reply(option.list, optionReply.ack));
}

async function metaContext(
  options: HandshakeOptions,
  session: Session,
  code: number,
  data: Buffer,
): Promise<void> {
  const { send, exports } = options;
  const setting = code === option.setMetaContext;
  // SET_META_CONTEXT clears the previous selection even if it fails.
  if (setting) session.contexts = undefined;
  const request = session.structured ? parseMetaRequest(data) : undefined;
  if (request === undefined) {
    send(reply(code, optionReply.invalid));
    return;
  }
  const exported = await exports.find(request.name, session.client);
  if (exported === undefined) {
    send(reply(code, optionReply.unknown));
    return;
  }
  const known = [baseAllocation, ...exported.contexts];
  const everything = !setting && request.queries.length === 0;
  const chosen = known.map((name) =>
    everything || request.queries.some((query) => matches(query, name, setting)) ? name : undefined,
  );
  if (setting) session.contexts = { name: request.name, chosen };
  for (const [index, name] of chosen.entries()) {
    if (name === undefined) continue;
    const id = Buffer.alloc(4);
    // IDs have no meaning in a reply to LIST_META_CONTEXT.
    id.writeUInt32BE(setting ? baseAllocationId + index : 0, 0);
    send(reply(code, optionReply.metaContext, Buffer.concat([id, Buffer.from(name)])));
  }
  send(reply(code, optionReply.ack));
}

/** In a listing, a namespace such as `qemu:` matches all of its contexts. */
function matches(query: string, name: string, setting: boolean): boolean {
  if (query === name) return true;
  return !setting && query.endsWith(':') && name.startsWith(query);
}

function parseMetaRequest(
  data: Buffer,
): { readonly name: string; readonly queries: readonly string[] } | undefined {
  if (data.length < 8) return undefined;
  const nameLength = data.readUInt32BE(0);
  if (nameLength > exportNameBytesMax || data.length < nameLength + 8) return undefined;
  const name = data.toString('utf8', 4, 4 + nameLength);
  const count = data.readUInt32BE(4 + nameLength);
  const queries: string[] = [];
  let at = nameLength + 8;
  for (let index = 0; index < count; index++) {
    if (at + 4 > data.length) return undefined;
    const length = data.readUInt32BE(at);
    if (length > exportNameBytesMax || at + 4 + length > data.length) return undefined;
    queries.push(data.toString('utf8', at + 4, at + 4 + length));
    at += 4 + length;
  }
  return at === data.length ? { name, queries } : undefined;
}

interface ExportDetails {
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  readonly multiConn: boolean;
  readonly structured: boolean;
}

/**
 * A client with several connections resends a stalled write on another connection, which no fence
 * stops.
 */
const offersMultiConn = (
  { multiConnWrites }: HandshakeOptions,
  { readOnly, isImmutable }: Pick<NbdExportInfo, 'readOnly' | 'isImmutable'>,
): boolean => (readOnly ? isImmutable === true : multiConnWrites);

function writeExport(target: Buffer, at: number, details: ExportDetails): void {
  const { sizeBytes, readOnly, multiConn, structured } = details;
  const flags = (readOnly ? readOnlyFlags : transmissionFlags) | (multiConn ? multiConnFlag : 0);
  target.writeBigUInt64BE(BigInt(sizeBytes), at);
  target.writeUInt16BE(structured ? flags | structuredFlags : flags, at + 8);
}

function reply(code: number, type: number, data: Buffer = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(20);
  optionReplyMagic.copy(header, 0);
  header.writeUInt32BE(code, 8);
  header.writeUInt32BE(type, 12);
  header.writeUInt32BE(data.length, 16);
  return Buffer.concat([header, data]);
}

function badHandshake(reason: string): Failure {
  const message = 'Invalid NBD handshake. Use a client that supports fixed newstyle negotiation';
  return new Failure('invalid', 'nbd-handshake', message, { facts: { reason } });
}
