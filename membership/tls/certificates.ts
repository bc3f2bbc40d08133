/**
 * The cluster CA and the certificates in `secrets` that this machine signs for itself. They are
 * made when first needed, and renewed with the same key.
 */

import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import {
  type Clock,
  type Files,
  Gate,
  ifThere,
  type Logger,
  memoizeWeakly,
  type ProcessContext,
  repeatPoll,
  type WorkObservers,
} from '#common';
import {
  type CertificateAndKey,
  createCa,
  issueCertificate,
  renewCertificate,
  replaceCertificate,
  type TlsIdentity,
  updateIdentity,
} from '#wire';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import { findRotation } from './rotation-file.ts';

export interface OwnCertificate {
  /** The base name of the certificate's `.pem` and `.key` files. */
  readonly file: string;
  readonly name: string;
  readonly hosts?: readonly string[];
}

/** A machine may be off for this long and still renew its certificate. */
const renewDays = 365;
/** Longer than a certificate lasts, so every machine gets the new CA at its next renewal. */
const caRenewDays = 3 * 365;
const checkEveryUs = 3_600_000_000;
const pollEveryMs = 10_000;

export type SigningContext = Pick<ProcessContext, 'clock' | 'random' | 'clusterId'>;

/**
 * A wrong clock causes no renewal, and a certificate that was dated ahead by a wrong clock is
 * replaced.
 */
export function isRenewalDue(certificate: string, clock: Clock, days = renewDays): boolean {
  const { validFromDate, validToDate } = new X509Certificate(certificate);
  const isPostdated = clock.isConfirmed() && validFromDate.getTime() > clock.latestUs() / 1000;
  return isPostdated || validToDate.getTime() - clock.earliestUs() / 1000 < days * 86_400_000;
}

export const isCaRenewalDue = (certificate: string, clock: Clock): boolean =>
  isRenewalDue(certificate, clock, caRenewDays);

/** In `secrets`: the lasting fingerprints of removed members' certificates, one on each line. */
export const revokedFile = 'revoked-certificates';

export const readRevoked = (secrets: string, files: Files): string[] =>
  ifThere(() => files.readFileSync(join(secrets, revokedFile), 'utf8'))?.match(/\S+/g) ?? [];

export const isIssuedBy = (certificate: string, ca: CertificateAndKey): boolean =>
  new X509Certificate(certificate).verify(new X509Certificate(ca.certificate).publicKey);

/** False after a crash between the two files of a new key. */
export const isPair = ({ certificate, key }: CertificateAndKey): boolean =>
  new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key));

/** The certificate of the CA, or of both during a rotation. Undefined before the first start. */
export function trustedCas(folder: DataFolder): string | undefined {
  const rotating = findRotation(folder)?.authorities ?? [];
  if (rotating.length === 0) return findPair(folder, 'authority')?.certificate;
  return rotating.map(({ certificate }) => certificate).join('\n');
}

/** The CA that signs. */
export async function ensureCa(
  folder: DataFolder,
  { clock, random, clusterId: cluster }: SigningContext,
): Promise<CertificateAndKey> {
  const [rotating] = findRotation(folder)?.authorities ?? [];
  if (rotating !== undefined) return rotating;
  const common = { clock, random };
  const known = findPair(folder, 'authority');
  if (known === undefined)
    return writePair(folder, 'authority', await createCa({ cluster, ...common }));
  if (!isCaRenewalDue(known.certificate, clock)) return known;
  const certificate = await renewCertificate(known.certificate, { authority: known, ...common });
  return writePair(folder, 'authority', { ...known, certificate });
}

export async function ensureCertificate(
  folder: DataFolder,
  { file, ...subject }: OwnCertificate,
  { clock, random, clusterId }: SigningContext,
): Promise<TlsIdentity> {
  const authority = await ensureCa(folder, { clock, random, clusterId });
  const signer = { authority, clock, random };
  let pair =
    findPair(folder, file) ??
    writePair(folder, file, await issueCertificate({ ...signer, ...subject }));
  if (!isIssuedBy(pair.certificate, authority) || !isPair(pair))
    pair = writePair(folder, file, await replaceCertificate(pair.certificate, signer));
  if (isRenewalDue(pair.certificate, clock)) {
    const certificate = await renewCertificate(pair.certificate, signer);
    pair = writePair(folder, file, { ...pair, certificate });
  }
  const revoked = readRevoked(folder.path('secrets'), folder.files);
  return { ...pair, authority: trustedCas(folder) ?? authority.certificate, revoked };
}

/** The identities that this thread keeps renewed, and how each is loaded again. */
const loadedBy = memoizeWeakly<Clock, Map<TlsIdentity, () => Promise<void>>>(() => new Map());

export const loadedCertificates = (clock: Clock): TlsIdentity[] => [...loadedBy(clock).keys()];

/** Loads this thread's identities again, without waiting for their hourly check. */
export async function reloadCertificates(clock: Clock): Promise<void> {
  await Promise.all([...loadedBy(clock).values()].map((reload) => reload()));
}

/**
 * Updates `tls` in place: now, every hour, and soon after the time has been confirmed, which may
 * reveal years of power-off. Each new connection reads `tls`.
 */
export function keepRenewed(
  tls: TlsIdentity,
  {
    renew,
    log,
    observers,
    clock,
  }: {
    renew(): Promise<TlsIdentity>;
    readonly log: Logger;
    readonly observers: WorkObservers;
    readonly clock: Clock;
  },
  opened: AsyncDisposableStack,
): TlsIdentity {
  const lock = new Gate({ name: 'certificate renewal', inFlightMax: 1, waitingMax: 1_000 });
  const run = () => lock.within(async () => updateIdentity(tls, await renew()));
  const loaded = loadedBy(clock);
  loaded.set(tls, run);
  opened.defer(async () => void loaded.delete(tls));
  let checked: { readonly atUs: number; readonly isConfirmed: boolean } | undefined;
  const runIfDue = async () => {
    const now = { atUs: clock.earliestUs(), isConfirmed: clock.isConfirmed() };
    const isRecent = Math.abs(now.atUs - (checked?.atUs ?? 0)) < checkEveryUs;
    if (isRecent && now.isConfirmed === checked?.isConfirmed) return;
    await run();
    checked = now;
  };
  const work = { name: 'certificate renewal', everyMs: pollEveryMs, run: runIfDue };
  repeatPoll({ clock, log, observers, ...work }, opened);
  return tls;
}

export function findPair(folder: DataFolder, name: string): CertificateAndKey | undefined {
  const pathOf = (ending: string) => folder.path('secrets', `${name}.${ending}`);
  if (!folder.files.existsSync(pathOf('pem')) || !folder.files.existsSync(pathOf('key')))
    return undefined;
  const read = (ending: string) => folder.files.readFileSync(pathOf(ending), 'utf8');
  return { certificate: read('pem'), key: read('key') };
}

/** The key is written first, because a certificate is useless without it. */
export function writePair(
  folder: DataFolder,
  name: string,
  pair: CertificateAndKey,
): CertificateAndKey {
  folder.files.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
  writePrivate(folder.files, folder.path('secrets', `${name}.key`), pair.key);
  writePrivate(folder.files, folder.path('secrets', `${name}.pem`), pair.certificate);
  return pair;
}

/** Changes at each renewal, unlike `lastingFingerprint`. */
export function fingerprintOf(certificate: string | Buffer): string {
  return createHash('sha256').update(new X509Certificate(certificate).raw).digest('hex');
}
