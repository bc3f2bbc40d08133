/** The header of a request in the transmission phase. */
import { Failure } from '#common';
import { command, commandFlag, requestMagic } from '#common/nbd/protocol';
import type { Cookie } from './reply-writer.ts';

export interface Request extends Cookie {
  readonly flags: number;
  readonly type: number;
  readonly offset: number;
  readonly length: number;
}

export const knownFlags: Readonly<Record<number, number>> = {
  [command.read]: commandFlag.dontFragment | commandFlag.fua,
  [command.write]: commandFlag.fua,
  [command.disconnect]: 0xffff,
  [command.flush]: commandFlag.fua,
  [command.trim]: commandFlag.fua,
  [command.cache]: commandFlag.fua,
  [command.writeZeroes]: commandFlag.fua | commandFlag.noHole | commandFlag.fastZero,
  [command.blockStatus]: commandFlag.requestOne | commandFlag.fua,
};

export function parseRequest(bytes: Buffer, at: number): Request {
  if (bytes.readUInt32BE(at) !== requestMagic) throw badRequest('request-magic');
  return {
    flags: bytes.readUInt16BE(at + 4),
    type: bytes.readUInt16BE(at + 6),
    high: bytes.readUInt32BE(at + 8),
    low: bytes.readUInt32BE(at + 12),
    // Inexact beyond 2^53, but such an offset is past the end of any volume.
    offset: bytes.readUInt32BE(at + 16) * 2 ** 32 + bytes.readUInt32BE(at + 20),
    length: bytes.readUInt32BE(at + 24),
  };
}

export function badRequest(reason: string): Failure {
  const message = 'Malformed NBD request. Check the client and reconnect';
  return new Failure('invalid', 'nbd-request', message, { facts: { reason } });
}
