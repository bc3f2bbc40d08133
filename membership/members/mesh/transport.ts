/** How the mesh opens connections. `member-tls.ts` has the production implementation. */
import type { Duplex } from 'node:stream';
import { Failure } from '#common';
import type { Member } from '../member.ts';

/** The other end authenticates the caller, and passes the connection to `Mesh.take`. */
export interface MeshTransport {
  /** Resolves when the member has proven its identity and accepted the protocol. */
  dial(member: Member, protocol: string, timeoutMs: number): Promise<Duplex>;
}

export const memberUnreachable = (name: string, why: string): Failure =>
  new Failure(
    'unreachable',
    'member-unreachable',
    `Member ${name} is unreachable: ${why}. Check that it is running, and the network`,
  );
