/** The mesh's TLS transport, and the certificate that a member issues and renews itself. */

import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import type { ProcessContext } from '#common';
import { messageOf } from '#common';
import { connectWithinCluster, isTrustedPeer, type TlsIdentity } from '#wire';
import { readLine } from '#wire/rpc/read-line';
import { alpn, memberServerName } from '../../cluster-port.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import { addressOf } from '../../ports.ts';
import { ensureCertificate, type SigningContext } from '../../tls/certificates.ts';
import type { Member } from '../member.ts';
import type { Mesh } from './mesh.ts';
import { type MeshTransport, memberUnreachable } from './transport.ts';

export interface MemberCertificate {
  readonly tls: TlsIdentity;
  readonly secureContext: SecureContext;
}

type Dialing = Pick<ProcessContext, 'clock' | 'net'>;

export class TlsTransport implements MeshTransport {
  private readonly tls: TlsIdentity;
  private cached: { readonly of: string; readonly secureContext: SecureContext } | undefined;
  private readonly context: Dialing;

  /** `tls` is renewed in place. */
  constructor(tls: TlsIdentity, { clock, net }: Dialing) {
    this.tls = tls;
    this.context = { clock, net };
  }

  get certificate(): MemberCertificate {
    const { authority: ca, certificate: cert, key } = this.tls;
    if (this.cached?.of !== cert + ca) {
      const secureContext = createSecureContext({ ca, key, cert, minVersion: 'TLSv1.3' });
      this.cached = { of: cert + ca, secureContext };
    }
    return { tls: this.tls, secureContext: this.cached.secureContext };
  }

  dial(member: Member, protocol: string, timeoutMs: number): Promise<TLSSocket> {
    return dialMember(member, protocol, { ...this.certificate, ...this.context, timeoutMs });
  }

  /** Passes a connection from the cluster port to the mesh, if it has a member's certificate. */
  accept(socket: TLSSocket, mesh: Pick<Mesh, 'take'>): void {
    const trust = { authority: this.certificate.tls.authority, clock: this.context.clock };
    const id = isTrustedPeer(socket, trust) ? memberIdOf(socket) : undefined;
    if (id === undefined) socket.destroy();
    else mesh.take(socket.setNoDelay(true).setKeepAlive(true, 10_000), id);
  }
}

export function ensureMemberCertificate(
  folder: DataFolder,
  self: Member,
  context: SigningContext,
): Promise<TlsIdentity> {
  const name = `${self.id}.member`;
  const hosts = [memberServerName, self.host];
  const subject = { file: 'member', name, hosts };
  return ensureCertificate(folder, subject, context);
}

/** The cluster CA also signs for storage nodes and compute hosts, whose names have no dot. */
function memberIdOf(socket: TLSSocket): string | undefined {
  return /^([0-9a-f]+)\.member$/.exec(String(socket.getPeerCertificate().subject?.CN))?.[1];
}

/**
 * The caller names the protocol in one line, and the member accepts the protocol with an empty
 * line.
 */
function dialMember(
  member: Member,
  protocol: string,
  {
    secureContext,
    tls,
    clock,
    net,
    timeoutMs,
  }: MemberCertificate & Dialing & { timeoutMs: number },
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connectWithinCluster(
      {
        ...addressOf(member, 'hosts'),
        secureContext,
        servername: memberServerName,
        ALPNProtocols: [alpn.member],
      },
      { authority: tls.authority, clock },
      net,
    );
    const fail = (why: string) => {
      limit.cancel();
      socket.destroy();
      reject(memberUnreachable(member.name, why));
    };
    const limit = clock.after(timeoutMs, () => fail('the connection timed out'));
    socket.on('error', (error) => fail(messageOf(error)));
    socket.once('close', () => fail(`it does not accept ${protocol}`));
    socket.once('secureConnect', () => {
      if (socket.destroyed) return;
      if (memberIdOf(socket) !== member.id) return fail('another machine has its address');
      socket.setNoDelay(true).write(`${protocol}\n`);
      readLine(socket, () => {
        limit.cancel();
        socket.allowHalfOpen = true;
        resolve(socket);
      });
    });
  });
}
