/** Changes of a `TlsIdentity` in place, and the connections that they end. */
import type { TLSSocket } from 'node:tls';
import { certificatesIn, isRevoked } from './peer-certificate.ts';
import type { TlsIdentity } from './tls.ts';

const followers = new WeakMap<TlsIdentity, Set<() => Promise<void>>>();

/** Resolves when the listeners have closed the connections that `tls` no longer admits. */
export async function updateIdentity(tls: TlsIdentity, next: TlsIdentity): Promise<void> {
  Object.assign(tls, next);
  await Promise.all([...(followers.get(tls) ?? [])].map((follow) => follow()));
}

/** The open connections of a listener, each with the CAs that were trusted when it began. */
export class AcceptedConnections {
  private readonly tls: TlsIdentity;
  private readonly open = new Map<TLSSocket, { authority: string; end(): Promise<void> }>();

  constructor(tls: TlsIdentity) {
    this.tls = tls;
    followers.set(
      tls,
      (followers.get(tls) ?? new Set()).add(() => this.endUntrusted()),
    );
  }

  add(socket: TLSSocket, end = async () => void socket.destroy()): void {
    this.open.set(socket, { authority: this.tls.authority, end });
    socket.once('close', () => this.open.delete(socket));
  }

  /** Either end may have shown a certificate of the dropped CA, so all such connections end. */
  private async endUntrusted(): Promise<void> {
    const { tls } = this;
    const keys = certificatesIn(tls.authority).map(({ publicKey }) => publicKey);
    const isKept = (authority: string) =>
      authority === tls.authority ||
      certificatesIn(authority).every((ca) => keys.some((key) => key.equals(ca.publicKey)));
    const untrusted = [...this.open].filter(
      ([socket, { authority }]) => !isKept(authority) || isRevoked(socket, tls),
    );
    await Promise.all(untrusted.map(([, { end }]) => end()));
  }
}
