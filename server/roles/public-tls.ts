/**
 * The certificate of the public listeners: somebody else's, or from the cluster's own authority, made when it is first wanted and renewed in time. It is
 * looked after while they listen, so nobody has to start a cloud anew because of it.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { type ApiSettings, publicNamesOf } from '#cloud/api/settings';
import {
  type Clock,
  Failure,
  type Logger,
  messageOf,
  reportFailure,
  reportSuccess,
  ServerTls,
  systemClock,
  type Timer,
  type Undo,
} from '#common';
import { type DataFolder, writePrivate } from '#membership/data-folder';
import { type CertificateAndKey, createAuthority, issueCertificate } from '#wire';
import { findPair, writePair } from '../certificate-files.ts';
import type { Place } from '../start-check.ts';
import type { RoleContext } from './context.ts';

export interface PublicTls extends CertificateAndKey {
  /** What clients must trust beside the authorities that they know. */
  readonly authority?: string;
}

/** One of the cluster's own with less than this ahead of it is made anew. */
const renewDays = 60;
const lookMs = 60_000;
const dayMs = 86_400_000;
/** Whoever renews somebody else's does so earlier. */
const warnDays = 14;

export interface PublicTlsParts {
  readonly folder: DataFolder;
  readonly place: Place;
  /** This process's certificate, where somebody has prepared one. */
  readonly prepared?: PublicTls | undefined;
}

export interface ListenersTls {
  readonly tls: ServerTls;
  readonly authority?: string | undefined;
  /** What its operator should know. */
  notes(): string[];
}

export async function openPublicTls(
  parts: PublicTlsParts,
  context: RoleContext,
  opened: Undo,
): Promise<ListenersTls> {
  const { api } = context.settings;
  const acme =
    api.acmeDirectory === '' || api.certificateFile !== ''
      ? undefined
      : new (await import('../acme/certificate.ts')).AcmeCertificate({
          ...parts,
          settings: api,
          clock: systemClock,
          log: context.log,
        });
  const look = (): Promise<PublicTls> => acme?.find() ?? publicTls(parts, context);
  const { key, certificate, authority } = await look();
  const tls = new ServerTls({ key, cert: certificate });
  followCertificate({ tls, look, clock: systemClock, log: context.log }, opened);
  const advice = acme === undefined ? 'renew the file api.certificateFile' : 'the log says why';
  const notes = () => endNotes(tls.certificate, systemClock.nowUs() / 1000, advice);
  return { tls, authority, notes };
}

export interface Following {
  readonly tls: ServerTls;
  /** Finds the certificate that should be in use. */
  readonly look: () => Promise<PublicTls>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Puts another certificate in use when there is one; what is no certificate leaves the last one in use. */
export function followCertificate({ tls, look, clock, log }: Following, opened: Undo): void {
  let timer: Timer;
  let isClosed = false;
  let said = '';
  const work = {
    name: 'certificate reload',
    remedy: 'put a matching certificate and key in place',
  };
  const step = async () => {
    try {
      const { key, certificate } = await look();
      if (certificate !== tls.certificate) {
        tls.replace({ key, cert: certificate });
        log.info('the public APIs have a new certificate');
      }
      said = '';
      reportSuccess(log, work);
    } catch (error) {
      reportFailure(log, work, error);
      // A renewal may be half-way: its two files are not written at once.
      const why = messageOf(error);
      if (why !== said) log.warn({ err: error }, `the last certificate stays in use: ${why}`);
      said = why;
    }
    if (!isClosed) plan();
  };
  const plan = () => {
    timer = clock.after(lookMs, () => void step());
  };
  plan();
  opened.add(async () => {
    isClosed = true;
    timer.cancel();
  });
}

export function endNotes(certificate: string, nowMs: number, advice: string): string[] {
  const { validToDate } = new X509Certificate(certificate);
  if (validToDate.getTime() - nowMs > warnDays * dayMs) return [];
  const ends = validToDate.getTime() < nowMs ? 'ended' : 'ends';
  const day = validToDate.toISOString().slice(0, 10);
  return [`the certificate of the public APIs ${ends} on ${day}: ${advice}`];
}

async function publicTls(
  { folder, place, prepared }: PublicTlsParts,
  context: RoleContext,
): Promise<PublicTls> {
  const { certificateFile, keyFile } = context.settings.api;
  if (certificateFile !== '') return ownCertificate(certificateFile, keyFile);
  if (prepared !== undefined) return prepared;
  fs.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
  const parts = { clock: systemClock, random: context.random };
  const authority = await ensurePair(folder, 'authority', () =>
    createAuthority({ cluster: context.clusterId, ...parts }),
  );
  const names = [place.host, ...publicNamesOf(context.settings.api)];
  const hosts = [...new Set([...names, '127.0.0.1', '::1', 'localhost', hostname()])];
  const known = findPair(folder, 'public');
  if (known !== undefined && serves(known, authority, names))
    return { ...known, authority: authority.certificate };
  const issued = await issueCertificate({ authority, name: 'pileus', hosts, ...parts });
  writePair(folder, 'public', issued);
  return { ...issued, authority: authority.certificate };
}

/** A certificate that somebody else gave, and renews. */
export function ownCertificate(certificateFile: string, keyFile: string): PublicTls {
  const refuse = (why: string, cause?: unknown): Failure =>
    new Failure('invalid', 'bad-certificate', `api.certificateFile, api.keyFile: ${why}`, {
      cause,
    });
  let pair: CertificateAndKey;
  let isPair: boolean;
  try {
    pair = {
      certificate: fs.readFileSync(certificateFile, 'utf8'),
      key: fs.readFileSync(keyFile, 'utf8'),
    };
    isPair = new X509Certificate(pair.certificate).checkPrivateKey(createPrivateKey(pair.key));
  } catch (error) {
    throw refuse(messageOf(error), error);
  }
  if (!isPair) throw refuse('the key is not that of the certificate');
  return pair;
}

/** The CA file for `openrc` and `clouds.yaml`, if clients need one. Writes the cluster's CA to `ca.pem` when the listeners use it. */
export function clientCa(
  folder: DataFolder,
  api: ApiSettings,
  authority: string | undefined,
): { ca?: string } {
  const path = folder.path('ca.pem');
  if (
    authority !== undefined &&
    (!fs.existsSync(path) || fs.readFileSync(path, 'utf8') !== authority)
  )
    writePrivate(path, authority);
  if (api.publicCaFile !== '') return { ca: resolve(folder.root, api.publicCaFile) };
  // A proxy that sets HTTP headers terminates TLS, with a certificate of its own.
  const isTerminated =
    api.publicUrl !== '' && api.trustedProxies !== '' && api.proxyHeader !== 'proxy-protocol';
  return authority === undefined || isTerminated ? {} : { ca: path };
}

function serves(
  pair: CertificateAndKey,
  authority: CertificateAndKey,
  names: readonly string[],
): boolean {
  const certificate = new X509Certificate(pair.certificate);
  const leftMs = certificate.validToDate.getTime() - systemClock.nowUs() / 1000;
  const covers = (name: string): boolean =>
    (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
  return (
    leftMs > renewDays * dayMs &&
    names.every(covers) &&
    certificate.checkIssued(new X509Certificate(authority.certificate))
  );
}

async function ensurePair(
  folder: DataFolder,
  name: string,
  make: () => Promise<CertificateAndKey>,
): Promise<CertificateAndKey> {
  const known = findPair(folder, name);
  if (known !== undefined) return known;
  const made = await make();
  writePair(folder, name, made);
  return made;
}
