/**
 * Detects that a volume has gone back in time while its link had no connection, as after a restore
 * from a backup. The host's caches would then corrupt the older file system. A volume loses its
 * newest writes first, so the link keeps the start of the last ones, and reads it back when it
 * reconnects.
 */
import { command, errorNumber, requestMagic, simpleReplyMagic } from '../../nbd/protocol.ts';
import { broken, type Peer, words } from './peer.ts';

export interface NbdRequest {
  readonly header: Buffer;
  readonly data: Buffer | undefined;
}

/** Several, because one may have changed nothing, or be overwritten next. */
const keptMax = 8;
/** The reads count against the volume's limits. */
const keptBytesMax = 4_096;
const changes: readonly number[] = [command.write, command.trim, command.writeZeroes];

export class LastWrites {
  private kept: readonly NbdRequest[] = [];
  /** Overlapping requests that are under way together may be applied in either order. */
  private readonly contested = new WeakSet<NbdRequest>();

  noteSubmitted(request: NbdRequest, unanswered: Iterable<NbdRequest>): void {
    if (!isChange(request)) return;
    for (const one of unanswered)
      if (isChange(one) && overlap(one, request)) this.contested.add(one).add(request);
  }

  /** A request that only waits for a connection has changed nothing yet. */
  noteSent(request: NbdRequest): void {
    if (isChange(request)) this.kept = this.kept.filter((one) => !overlap(one, request));
  }

  noteDone(request: NbdRequest): void {
    if (request.data === undefined || this.contested.has(request)) return;
    this.kept = [...this.kept, request].slice(-keptMax);
  }

  /** Asks on a connection that has sent nothing else. Fails if none of them can be read. */
  async areStored(peer: Peer): Promise<boolean> {
    let isProven = this.kept.length === 0;
    for (const { header, data = Buffer.alloc(0) } of this.kept) {
      const start = data.subarray(0, keptBytesMax);
      const range = Buffer.concat([header.subarray(16, 24), words(start.length)]);
      peer.send(words(requestMagic, command.read, 0, 0), range);
      const reply = await peer.take(16);
      const error = reply.readUInt32BE(4);
      if (reply.readUInt32BE(0) !== simpleReplyMagic) throw broken('its reply is malformed');
      if (error === errorNumber.shutdown) throw broken('it is stopping');
      if (error !== 0) continue;
      if (!start.equals(await peer.take(start.length))) return false;
      isProven = true;
    }
    if (!isProven) throw broken('it cannot read the last writes back');
    return true;
  }
}

const isChange = ({ header }: NbdRequest): boolean => changes.includes(header.readUInt16BE(6));

const startOf = ({ header }: NbdRequest): number =>
  header.readUInt32BE(16) * 2 ** 32 + header.readUInt32BE(20);

const endOf = (request: NbdRequest): number => startOf(request) + request.header.readUInt32BE(24);

const overlap = (one: NbdRequest, other: NbdRequest): boolean =>
  startOf(one) < endOf(other) && startOf(other) < endOf(one);
