/**
 * The certificate of a process of `pileus run`. A machine without the CA's key has its certificate
 * renewed at the cluster port, where the old certificate is its proof.
 */

import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  type Clock,
  Failure,
  ifThere,
  type Logger,
  messageOf,
  type Random,
  systemFiles,
  type WorkObservers,
} from '#common';
import {
  type CertificateAndKey,
  certificatesIn,
  connectWithinCluster,
  renewCertificate,
  type TlsIdentity,
} from '#wire';
import { alpn, type ClusterPort, tlsTo } from '../cluster-port.ts';
import { writePrivate } from '../folder/data-folder.ts';
import { isCaRenewalDue, isPair, isRenewalDue, keepRenewed, readRevoked } from './certificates.ts';

export interface NodeCertificateParts {
  readonly clock: Clock;
  /** The folder with `authority.pem`, `NAME.pem` and `NAME.key`. */
  readonly secrets: string;
  readonly name: string;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  controllers(): readonly ClusterPort[];
}

const answerMsMax = 10_000;

export function readRequired(path: string): Buffer {
  try {
    return fs.readFileSync(path);
  } catch (cause) {
    const message = `${path} cannot be read: ${messageOf(cause)}`;
    throw new Failure('missing', 'file-unreadable', message, { cause });
  }
}

export function readNodeCertificate({
  secrets,
  name,
}: Pick<NodeCertificateParts, 'secrets' | 'name'>): TlsIdentity {
  const read = (file: string) => readRequired(join(secrets, file)).toString('utf8');
  const authority = read('authority.pem');
  const pair = { certificate: read(`${name}.pem`), key: read(`${name}.key`) };
  const isTorn = fs.existsSync(join(secrets, `${name}.next.pem`)) && !isPair(pair);
  const certificate = isTorn ? read(`${name}.next.pem`) : pair.certificate;
  return { ...pair, certificate, authority, revoked: readRevoked(secrets, systemFiles) };
}

/** Renews `tls` in place. */
export function openNodeCertificate(
  parts: NodeCertificateParts,
  opened: AsyncDisposableStack,
  tls = readNodeCertificate(parts),
): TlsIdentity {
  const { secrets, name, log, observers, clock } = parts;
  const renew = async () => {
    const stored = readNodeCertificate(parts);
    // During a rotation of the CA, the controller sends the certificates.
    const isRotating = certificatesIn(stored.authority).length > 1;
    if (isRotating || !isRenewalDue(stored.certificate, clock)) return stored;
    const { certificate, authority } = JSON.parse(await renewalFor(stored, parts));
    if (authority !== tls.authority)
      writePrivate(systemFiles, join(secrets, 'authority.pem'), authority);
    writePrivate(systemFiles, join(secrets, `${name}.pem`), certificate);
    log.info({ until: new X509Certificate(certificate).validTo }, 'renewed the certificate');
    return readNodeCertificate(parts);
  };
  return keepRenewed(tls, { renew, log, observers, clock }, opened);
}

/** The cluster port's response to a renewal request. */
export async function renewalResponse(
  old: string,
  authority: CertificateAndKey,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): Promise<string> {
  const certificate = await renewCertificate(old, { authority, random, clock });
  return JSON.stringify({ certificate, authority: authority.certificate });
}

async function renewalFor(tls: TlsIdentity, parts: NodeCertificateParts): Promise<string> {
  const { secrets, random, clock } = parts;
  // `prepare` gives every process the CA's key.
  const key = ifThere(() => fs.readFileSync(join(secrets, 'authority.key'), 'utf8'));
  if (key !== undefined && !isCaRenewalDue(tls.authority, clock))
    return renewalResponse(tls.certificate, { certificate: tls.authority, key }, { clock, random });
  let why = 'no controller is known';
  for (const controller of parts.controllers()) {
    try {
      return await requestRenewal(controller, tls, clock);
    } catch (error) {
      why = messageOf(error);
    }
  }
  const { validTo } = new X509Certificate(tls.certificate);
  const message = `The certificate of ${parts.name} expires on ${validTo} and was not renewed: ${why}. Check that the controller is running and upgraded`;
  throw new Failure('unreachable', 'no-controller', message);
}

async function requestRenewal(
  controller: ClusterPort,
  tls: TlsIdentity,
  clock: Clock,
): Promise<string> {
  const socket = connectWithinCluster(
    {
      ...tlsTo(controller, tls.authority),
      cert: tls.certificate,
      key: tls.key,
      ALPNProtocols: [alpn.renew],
    },
    { authority: tls.authority, clock },
  );
  socket.setTimeout(answerMsMax, () => socket.destroy(new Error('the controller did not answer')));
  const answer = await text(socket);
  if (answer === '') throw new Error('the controller does not know this certificate');
  // Any node could pose as the controller, but only the CA's key signs these two certificates.
  const { publicKey } = new X509Certificate(tls.authority);
  const { certificate, authority } = JSON.parse(answer);
  const [own, ca] = [new X509Certificate(certificate), new X509Certificate(authority)];
  const isOwn = own.publicKey.equals(new X509Certificate(tls.certificate).publicKey);
  if (isOwn && own.verify(publicKey) && ca.ca && ca.verify(publicKey)) return answer;
  throw new Error("the answer was not signed by the cluster's CA");
}
