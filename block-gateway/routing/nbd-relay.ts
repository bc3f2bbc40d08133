/**
 * Relays an NBD connection to the volume's holder (docs/formats/nbd-relay.md). The client's gateway
 * terminates TLS and the handshake, forwards the negotiated options, and then copies bytes. It
 * never resends a request: that is the client's decision.
 */
import type { Duplex } from 'node:stream';
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, isFailure } from '#common';
import { parseObject } from '../engine/fields.ts';
import type { ExportRequest, NbdRelay } from '../nbd/exports.ts';
import { extraContexts, type Handshake, handshakeBytesMax } from '../nbd/handshake.ts';
import { HandshakeInput } from '../nbd/input.ts';
import type { NbdServer } from '../nbd/server.ts';

const Request = Type.Object({
  name: Type.String(),
  structured: Type.Boolean(),
  contexts: Type.Array(Type.Union([Type.String(), Type.Null()])),
  client: Type.Object({
    local: Type.Boolean(),
    tls: Type.Boolean(),
    remote: Type.Optional(Type.Boolean()),
    address: Type.Optional(Type.String()),
    identity: Type.Optional(Type.String()),
    subject: Type.Optional(Type.String()),
    host: Type.Optional(Type.String()),
    canResend: Type.Optional(Type.Boolean()),
  }),
});

const Reply = Type.Union([
  Type.Object({
    sizeBytes: Type.Integer(),
    readOnly: Type.Boolean(),
    mustResend: Type.Optional(Type.Boolean()),
  }),
  Type.Object({
    kind: Type.Enum([
      'invalid',
      'denied',
      'missing',
      'conflict',
      'busy',
      'unreachable',
      'corrupt',
      'closed',
    ]),
    code: Type.String(),
    sentence: Type.String(),
  }),
]);

export async function openRelay(stream: Duplex, request: ExportRequest): Promise<NbdRelay> {
  const input = new HandshakeInput(handshakeBytesMax);
  const receive = (bytes: Buffer) => input.push(bytes) || stream.destroy();
  const lost = () =>
    input.end(
      new Failure(
        'unreachable',
        'relay-lost',
        "The connection to the volume's gateway ended. Reconnect",
      ),
    );
  stream
    .on('error', () => stream.destroy())
    .once('end', lost)
    .once('close', lost)
    .on('data', receive)
    .resume();
  if (stream.destroyed) lost();
  try {
    stream.write(frameOf(request));
    const reply = await readFrame(input, Reply);
    if ('code' in reply) throw new Failure(reply.kind, reply.code, reply.sentence);
    // The holder sends nothing more before the client's first request.
    stream.off('data', receive).pause();
    const { sizeBytes, readOnly, mustResend } = reply;
    return { stream, readOnly, mustResend, device: { sizeBytes }, release: () => stream.destroy() };
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

/** `via` must be an authenticated member, because its description of the client is trusted. */
export function acceptRelay(server: Pick<NbdServer, 'accept'>, stream: Duplex, via: string): void {
  const handshake: Handshake = async ({ input, send, exports, withoutTimeout, cut }) => {
    const { name, structured, ...request } = await readFrame(input, Request);
    const contexts = request.contexts.map((context) => context ?? undefined);
    const options = { client: { ...request.client, via }, contexts: extraContexts(contexts), cut };
    try {
      const attachment = await withoutTimeout(() => exports.attach(name, options));
      const { device, readOnly, mustResend } = attachment;
      send(frameOf({ sizeBytes: device.sizeBytes, readOnly, ...(mustResend && { mustResend }) }));
      return { attachment, structured, contexts };
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      send(frameOf({ kind: error.kind, code: error.code, sentence: error.sentence }));
      return undefined;
    }
  };
  server.accept(stream, { local: false }, handshake);
}

function frameOf(message: ExportRequest | Static<typeof Reply>): Buffer {
  const json = Buffer.from(JSON.stringify(message));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json]);
}

async function readFrame<S extends TSchema>(input: HandshakeInput, schema: S): Promise<Static<S>> {
  const json = await input.take((await input.take(4)).readUInt32BE());
  const message: unknown = parseObject(json.toString('utf8'));
  if (Value.Check(schema, message)) return message;
  const sentence =
    'A gateway sent an invalid NBD relay message. Check that all members run compatible releases';
  throw new Failure('invalid', 'bad-relay', sentence);
}
