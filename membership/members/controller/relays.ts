/** Relays the streams that other members open to this member's control plane. */
import type { Duplex } from 'node:stream';
import { joinStreams } from '#common';
import type { Peers } from '../member.ts';

/** A socket of the control plane. */
export type RelayedSocket = 'api' | 'dashboard' | 'hosts';

/** Clients must not take all connections of the cluster port. */
const relaysMax = 3_000;

/** Returns a function that closes all open relays. */
export function acceptRelays(peers: Peers, connect: (name: RelayedSocket) => Duplex): () => void {
  const relays = new Set<Duplex>();
  for (const name of ['api', 'dashboard', 'hosts'] as const)
    peers.accept(`controller-${name}`, (socket) => {
      if (name !== 'hosts' && relays.size >= relaysMax) return void socket.destroy();
      relays.add(socket);
      socket.once('close', () => relays.delete(socket));
      joinStreams(socket, connect(name));
    });
  return () => {
    for (const socket of relays) socket.destroy();
  };
}
