/** Asks a gateway whether a volume holds any data. */
import { chunk, command, holeStatus, replyFlagDone } from '../../nbd/protocol.ts';
import { requestHeader } from '../../nbd/request-header.ts';
import type { ExportAddress } from '../export-address.ts';
import { type Dialing, disconnect, openExport } from './gateway-connection.ts';
import { broken, type Peer } from './peer.ts';

const askedBytesMax = 2 ** 31;
const answerMs = 60_000;

export async function isUnwritten(source: ExportAddress, dialing: Dialing): Promise<boolean> {
  const connection = await openExport(source, dialing, { hasBlockStatus: true });
  const { peer, sizeBytes } = connection;
  try {
    for (let offset = 0; offset < sizeBytes;) {
      const deadline = dialing.clock.after(answerMs, () => peer.cut('it does not answer'));
      const length = Math.min(askedBytesMax, sizeBytes - offset);
      const holeBytes = await holeAt(peer, offset, length).finally(() => deadline.cancel());
      if (holeBytes === 0) return false;
      offset += holeBytes;
    }
    return true;
  } finally {
    disconnect(connection);
    peer.socket.destroySoon();
  }
}

/** The length of the hole that begins at `offset`. */
async function holeAt(peer: Peer, offset: number, length: number): Promise<number> {
  peer.send(requestHeader({ type: command.blockStatus, offset, length }));
  const header = await peer.take(20);
  if (header.readUInt16BE(6) !== chunk.blockStatus || header.readUInt16BE(4) !== replyFlagDone)
    throw broken('it gave no block status');
  const runs = await peer.take(header.readUInt32BE(16));
  return runs.readUInt32BE(8) === holeStatus ? runs.readUInt32BE(4) : 0;
}
