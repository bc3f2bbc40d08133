/** A member's certificate, which it issues and renews itself, and the TLS connections that it opens with it. */
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { Failure, messageOf, systemClock } from '#common';
import type { CertificateAndKey, TlsIdentity } from '#wire';
import { readLine } from '#wire/rpc/read-line';
import { alpn, memberServerName } from '../../cluster-port.ts';
import type { MembershipContext } from '../../context.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import { addressOf } from '../../ports.ts';
import { ensureCertificate, ensureClusterCa } from '../../tls/certificates.ts';
import type { Member } from '../member-interfaces.ts';

export interface MemberCertificate {
  readonly tls: TlsIdentity;
  readonly authority: CertificateAndKey;
  readonly secureContext: SecureContext;
}

export async function ensureMemberCertificate(
  folder: DataFolder,
  self: Member,
  { random, clusterId }: Pick<MembershipContext, 'random' | 'clusterId'>,
): Promise<MemberCertificate> {
  const authority = await ensureClusterCa(folder, random, clusterId);
  const name = `${self.id}.member`;
  const hosts = [memberServerName, self.host];
  const subject = { file: 'member', name, hosts };
  const { certificate, key } = await ensureCertificate(folder, subject, { random, clusterId });
  const ca = authority.certificate;
  const secureContext = createSecureContext({ ca, key, cert: certificate, minVersion: 'TLSv1.3' });
  return { authority, secureContext, tls: { authority: ca, certificate, key } };
}

/** Undefined for the certificates of storage nodes and compute hosts, whose names have no dot. */
export function memberIdOf(socket: TLSSocket): string | undefined {
  if (!socket.authorized) return undefined;
  return /^([0-9a-f]+)\.member$/.exec(String(socket.getPeerCertificate().subject?.CN))?.[1];
}

/** The caller names the protocol in one line, and the member accepts it with an empty one. */
export function dialMember(
  member: Member,
  protocol: string,
  { secureContext, timeoutMs }: { readonly secureContext: SecureContext; timeoutMs: number },
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      ...addressOf(member, 'hosts'),
      secureContext,
      servername: memberServerName,
      ALPNProtocols: [alpn.member],
    });
    const fail = (why: string) => {
      limit.cancel();
      socket.destroy();
      reject(memberUnreachable(member.name, why));
    };
    const limit = systemClock.after(timeoutMs, () => fail('the connection timed out'));
    socket.on('error', (error) => fail(messageOf(error)));
    socket.once('close', () => fail(`it does not accept ${protocol}`));
    socket.once('secureConnect', () => {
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

export const memberUnreachable = (name: string, why: string): Failure =>
  new Failure(
    'unreachable',
    'member-unreachable',
    `Member ${name} is unreachable: ${why}. Check that it is running, and the network`,
  );
