/**
 * The certificates that a process signs for itself. S3 needs none, and creating them takes a tenth
 * of a first start, so a new folder gets the certificates afterwards.
 */
import { type TlsIdentity, updateIdentity } from '#wire';
import type { MembershipContext } from '../context.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { ensureCertificate, keepRenewed, type OwnCertificate } from './certificates.ts';

/** For connections to other nodes. */
export const controllerCertificate: OwnCertificate = { file: 'controller', name: 'controller' };
/** For the NBD server and the cluster port. */
export const nbdCertificate: OwnCertificate = {
  file: 'nbd',
  name: 'nbd',
  hosts: ['localhost', '127.0.0.1', '::1'],
};

export interface OwnCertificates {
  /** If true, every identity is blank until `issue` has run, and nothing may listen with it. */
  readonly isDeferred: boolean;
  /** The identity is renewed in place. */
  open(certificate: OwnCertificate): Promise<TlsIdentity>;
  issue(): Promise<void>;
}

export function ownCertificates(
  { folder, isDeferred }: { readonly folder: DataFolder; readonly isDeferred: boolean },
  context: MembershipContext,
  opened: AsyncDisposableStack,
): OwnCertificates {
  const waiting: (() => Promise<void>)[] = [];
  const issue = async () => {
    // The certificates are issued one at a time, since the first creates the CA.
    for (const fill of waiting.splice(0)) await fill();
  };
  const open = async (certificate: OwnCertificate) => {
    const tls: TlsIdentity = { certificate: '', key: '', authority: '' };
    const renew = () => ensureCertificate(folder, certificate, context);
    waiting.push(async () => {
      await updateIdentity(tls, await renew());
      keepRenewed(tls, { ...context, renew }, opened);
    });
    if (!isDeferred) await issue();
    return tls;
  };
  return { isDeferred, open, issue };
}
