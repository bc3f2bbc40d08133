/**
 * The certificate of the public listeners: from a file, an ACME CA or the cluster's own CA. It is
 * replaced without a restart.
 */

import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import {
  type Clock,
  type Logger,
  messageOf,
  reportFailure,
  reportSuccess,
  ServerTls,
  type Timer,
  unlessLate,
  type WorkObservers,
} from '#common';
import { type ApiSettings, publicNamesOf } from '#core/api/settings';
import { type CertificateAndKey, issueCertificate } from '#wire';
import type { MembershipContext } from '../context.ts';
import { type DataFolder, writeIfChanged } from '../folder/data-folder.ts';
import type { BaseAddress } from '../ports.ts';
import { ensureCa, findPair, isPair as isMatching, trustedCas, writePair } from './certificates.ts';
import { loadOwnCertificate, shareRenewal } from './own-certificate.ts';

export interface PublicTls extends CertificateAndKey {
  /** The CA that clients must trust, if it is the cluster's own. */
  readonly authority?: string;
}

/** A certificate of the cluster's CA is renewed this long before it expires. */
const renewDays = 60;
const reloadMs = 60_000;
const firstOrderMsMax = 30_000;
const dayMs = 86_400_000;
/** Tools such as certbot renew more than this many days before the expiry. */
const warnDays = 14;

export interface PublicTlsParts {
  readonly folder: DataFolder;
  readonly baseAddress: BaseAddress;
  /** This process's certificate, if `prepare` wrote one. */
  readonly prepared?: PublicTls | undefined;
  readonly sharedAddress?: () => string | undefined;
}

export interface ListenersTls {
  readonly tls: ServerTls;
  readonly authority?: string | undefined;
  report(): CertificateReport;
  refresh?(): Promise<void>;
}

export interface CertificateReport {
  /** Clients reject the certificate. */
  readonly outages: readonly string[];
  readonly notes: readonly string[];
}

export async function openPublicTls(
  parts: PublicTlsParts,
  context: MembershipContext,
  opened: AsyncDisposableStack,
): Promise<ListenersTls> {
  const { api } = context.settings;
  if (api.acmeDirectory !== '' && api.certificateFile === '')
    return openAcme(parts, context, opened);
  const load = (): Promise<PublicTls> => publicTls(parts, context);
  const { key, certificate, authority } = await load();
  const tls = new ServerTls({ key, cert: certificate });
  followCertificate(
    { tls, load, clock: context.clock, log: context.log, observers: context.observers },
    opened,
  );
  const remedy = 'Put a renewed certificate in api.certificateFile';
  const refresh = async () => {
    const loaded = await load();
    tls.replace({ key: loaded.key, cert: loaded.certificate });
  };
  return {
    tls,
    authority,
    refresh,
    report: () => expiryReport(tls.certificate, context.clock.nowUs() / 1000, remedy),
  };
}

/**
 * The start does not depend on the CA: the listeners use the stored certificate, or one of the
 * cluster's CA, until there is a better certificate.
 */
async function openAcme(
  parts: PublicTlsParts,
  context: MembershipContext,
  opened: AsyncDisposableStack,
): Promise<ListenersTls> {
  const { AcmeCertificate } = await import('./acme-certificate.ts');
  const common = { clock: context.clock, log: context.log, observers: context.observers };
  const acme = new AcmeCertificate({
    ...parts,
    ...common,
    net: context.net,
    settings: context.settings.api,
  });
  opened.defer(() => acme.close());
  // The renewal logs and reports its own failures.
  const renew = (): Promise<unknown> => Promise.allSettled([acme.find()]);
  if (acme.stored() === undefined) await unlessLate(context.clock, firstOrderMsMax, renew());
  const first: PublicTls = acme.stored() ?? (await publicTls(parts, context));
  const tls = new ServerTls({ key: first.key, cert: first.certificate });
  const load = async (): Promise<PublicTls> => {
    await renew();
    return acme.stored() ?? { key: tls.pair.key, certificate: tls.certificate };
  };
  followCertificate({ tls, load, ...common }, opened);
  const report = (): CertificateReport => {
    const reason = acme.problem ?? 'An ACME order is pending';
    if (first.authority !== undefined && tls.certificate === first.certificate)
      return {
        outages: [`the public APIs have no trusted TLS certificate yet. ${reason}`],
        notes: [],
      };
    const { outages, notes } = expiryReport(tls.certificate, context.clock.nowUs() / 1000, reason);
    // A short-lived certificate is always close to its expiry.
    return { outages, notes: acme.problem === undefined ? [] : notes };
  };
  return { tls, report };
}

export interface CertificateWatch {
  readonly tls: ServerTls;
  /** Finds the certificate that should be in use. */
  readonly load: () => Promise<PublicTls>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

/**
 * Switches to each new certificate. An invalid certificate leaves the previous certificate in use.
 */
export function followCertificate(
  { tls, load, clock, log, observers }: CertificateWatch,
  opened: AsyncDisposableStack,
): void {
  let timer: Timer;
  let isClosed = false;
  let lastLogged = '';
  const work = {
    name: 'certificate reload',
    remedy: 'put a matching certificate and key in place',
  };
  const step = async () => {
    try {
      const { key, certificate } = await load();
      if (certificate !== tls.certificate) {
        tls.replace({ key, cert: certificate });
        log.info('loaded a new TLS certificate for the public APIs');
      }
      lastLogged = '';
      reportSuccess(observers, work);
    } catch (error) {
      reportFailure(observers, work, error);
      // A renewal may be half-way: its two files are not written at once.
      const why = messageOf(error);
      if (why !== lastLogged)
        log.warn(
          { err: error },
          `cannot load the new TLS certificate; the previous one stays in use: ${why}`,
        );
      lastLogged = why;
    }
    if (!isClosed) timer = clock.after(reloadMs, () => void step());
  };
  timer = clock.after(0, () => void step());
  opened.defer(async () => {
    isClosed = true;
    timer.cancel();
  });
}

export function expiryReport(
  certificate: string,
  nowMs: number,
  remedy: string,
): CertificateReport {
  const { validToDate } = new X509Certificate(certificate);
  const leftMs = validToDate.getTime() - nowMs;
  const day = validToDate.toISOString().slice(0, 10);
  const text = `the TLS certificate of the public APIs ${leftMs < 0 ? 'expired' : 'expires'} on ${day}. ${remedy}`;
  if (leftMs < 0) return { outages: [text], notes: [] };
  return { outages: [], notes: leftMs > warnDays * dayMs ? [] : [text] };
}

async function publicTls(
  { folder, baseAddress, prepared, sharedAddress }: PublicTlsParts,
  context: MembershipContext,
): Promise<PublicTls> {
  const { api } = context.settings;
  if (api.certificateFile !== '') return shareRenewal(folder, api, loadOwnCertificate(folder, api));
  if (prepared !== undefined) return prepared;
  folder.files.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
  const parts = { clock: context.clock, random: context.random };
  const authority = await ensureCa(folder, context);
  if (folder.files.existsSync(folder.path('ca.pem'))) writeClientCa(folder);
  const names = [
    baseAddress.host,
    sharedAddress?.() ?? baseAddress.host,
    ...publicNamesOf(context.settings.api),
    ...bucketNamesOf(context.settings.s3),
  ];
  const hosts = [...new Set([...names, '127.0.0.1', '::1', 'localhost', hostname()])];
  const known = findPair(folder, 'public');
  if (known !== undefined && serves(known, { authority, names }, context.clock))
    return { ...known, authority: authority.certificate };
  const issued = await issueCertificate({ authority, name: 'pileus', hosts, ...parts });
  writePair(folder, 'public', issued);
  return { ...issued, authority: authority.certificate };
}

/** Virtual-hosted buckets and websites are at `BUCKET.DOMAIN`. */
const bucketNamesOf = (s3: MembershipContext['settings']['s3']) =>
  [...s3.baseDomains, ...s3.websiteDomains].flatMap((domain) => [domain, `*.${domain}`]);

/**
 * The CA file for `openrc` and `clouds.yaml`, if clients need one. Writes the cluster's CA to
 * `ca.pem` when the listeners use it.
 */
export function clientCa(
  folder: DataFolder,
  api: ApiSettings,
  authority: string | undefined,
): { ca?: string } {
  const path = folder.path('ca.pem');
  if (authority !== undefined) writeIfChanged(folder.files, path, trustedCas(folder) ?? authority);
  if (api.publicCaFile !== '') return { ca: resolve(folder.root, api.publicCaFile) };
  // A proxy that sets HTTP headers terminates TLS, with a certificate of its own.
  const isTerminated =
    api.publicUrl !== '' && api.trustedProxies.length > 0 && api.proxyHeader !== 'proxy-protocol';
  return authority === undefined || isTerminated ? {} : { ca: path };
}

/** Brings `ca.pem` up to date after a renewal, or a phase of a rotation. */
export function writeClientCa(folder: DataFolder): void {
  const trusted = trustedCas(folder);
  if (trusted !== undefined) writeIfChanged(folder.files, folder.path('ca.pem'), trusted);
}

function serves(
  pair: CertificateAndKey,
  { authority, names }: { authority: CertificateAndKey; names: readonly string[] },
  clock: Clock,
): boolean {
  const certificate = new X509Certificate(pair.certificate);
  const leftMs = certificate.validToDate.getTime() - clock.nowUs() / 1000;
  const covers = (name: string): boolean =>
    (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
  return (
    leftMs > renewDays * dayMs &&
    names.every(covers) &&
    isMatching(pair) &&
    certificate.checkIssued(new X509Certificate(authority.certificate))
  );
}
