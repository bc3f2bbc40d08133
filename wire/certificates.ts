/** The cluster CA and its certificates: ECDSA on P-256, in PEM. The caller stores them. */
import { webcrypto, X509Certificate } from 'node:crypto';
import { type Clock, type Random, randomHex } from '#common';
import { nodeServerName } from './tls.ts';

export interface CertificateAndKey {
  readonly certificate: string;
  readonly key: string;
}

export interface CaParts {
  readonly cluster: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly validDays?: number;
}

export interface IssueParts extends Omit<CaParts, 'cluster'> {
  readonly authority: CertificateAndKey;
  readonly name: string;
  /** Host names and IP addresses of a public listener, in addition to `nodeServerName`. */
  readonly hosts?: readonly string[];
  /** The `lastingFingerprint` of the certificate that this one replaces. */
  readonly fingerprint?: string;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const caDays = 3650;
const certificateDays = 825;
const dayUs = 86_400_000_000;

/**
 * Loaded on demand: the library has two hundred modules, and most processes issue no certificate.
 */
async function loadX509(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata');
  return await import('@peculiar/x509');
}

export async function createCa(parts: CaParts): Promise<CertificateAndKey> {
  const x509 = await loadX509();
  const keys = await makeKeys(parts.random);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(parts.random),
    name: [{ O: ['Pileus'] }, { CN: [`cluster ${parts.cluster}`] }],
    ...validity(parts.clock, parts.validDays ?? caDays),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate: certificate.toString('pem'), key: await pemOf(keys.privateKey) };
}

/** A server and client certificate, signed by the CA. */
export async function issueCertificate(parts: IssueParts): Promise<CertificateAndKey> {
  const x509 = await loadX509();
  const ca = new x509.X509Certificate(parts.authority.certificate);
  const keys = await makeKeys(parts.random);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(parts.random),
    subject: [{ O: ['Pileus'] }, { CN: [parts.name] }],
    issuer: ca.subject,
    ...validity(parts.clock, parts.validDays ?? certificateDays),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey: await keyOf(parts.authority.key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension([
        ...[nodeServerName, ...(parts.hosts ?? [])].map(
          (value) => ({ type: isAddress(value) ? 'ip' : 'dns', value }) as const,
        ),
        ...(parts.fingerprint === undefined
          ? []
          : [{ type: 'url', value: firstCertificate + parts.fingerprint } as const]),
      ]),
      await x509.AuthorityKeyIdentifierExtension.create(ca.publicKey),
    ],
  });
  return { certificate: certificate.toString('pem'), key: await pemOf(keys.privateKey) };
}

const firstCertificate = 'urn:pileus:first-certificate:';

/** Issues the same names and lasting fingerprint for a new key, possibly from another CA. */
export async function replaceCertificate(
  certificate: string,
  parts: Omit<IssueParts, 'name' | 'hosts'>,
): Promise<CertificateAndKey> {
  const x509 = await loadX509();
  const old = new x509.X509Certificate(certificate);
  const names = old.getExtension(x509.SubjectAlternativeNameExtension)?.names.toJSON() ?? [];
  return await issueCertificate({
    ...parts,
    name: old.subjectName.getField('CN')[0] ?? '',
    hosts: names.flatMap(({ type, value }) =>
      type === 'url' || value === nodeServerName ? [] : value,
    ),
    fingerprint: lastingFingerprint(certificate),
  });
}

/** Issues the same subject and key for a new validity period. Also works for the CA. */
export async function renewCertificate(
  certificate: string,
  { authority, clock, random, validDays }: Omit<IssueParts, 'name' | 'hosts'>,
): Promise<string> {
  const x509 = await loadX509();
  const old = new x509.X509Certificate(certificate);
  const first = { type: 'url', value: firstCertificate + lastingFingerprint(certificate) } as const;
  const extensions = old.extensions.map((extension) => {
    if (!(extension instanceof x509.SubjectAlternativeNameExtension)) return extension;
    const names = extension.names.toJSON().filter(({ type }) => type !== 'url');
    return new x509.SubjectAlternativeNameExtension([...names, first]);
  });
  const days = new X509Certificate(certificate).ca ? caDays : certificateDays;
  const renewed = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(random),
    subject: old.subjectName,
    issuer: old.issuerName,
    ...validity(clock, validDays ?? days),
    signingAlgorithm: algorithm,
    publicKey: old.publicKey,
    signingKey: await keyOf(authority.key),
    extensions,
  });
  return renewed.toString('pem');
}

/**
 * The SHA-256 of a machine's first certificate, which identifies it in the cluster. Renewals carry
 * it as a name, so it can be trusted only in a verified certificate.
 */
export function lastingFingerprint(certificate: string | Buffer): string {
  const { subjectAltName = '', fingerprint256 } = new X509Certificate(certificate);
  const prefix = `URI:${firstCertificate}`;
  // Node escapes commas within a name.
  const named = subjectAltName.split(', ').find((name) => name.startsWith(prefix));
  return named?.slice(prefix.length) ?? fingerprint256.replaceAll(':', '').toLowerCase();
}

/** A certificate signing request (DER) for an external CA, and its key. */
export async function requestCertificate(
  names: readonly string[],
): Promise<{ readonly csr: Buffer; readonly key: string }> {
  const x509 = await loadX509();
  const keys = await makeKeys();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    keys,
    signingAlgorithm: algorithm,
    extensions: [
      new x509.SubjectAlternativeNameExtension(names.map((value) => ({ type: 'dns', value }))),
    ],
  });
  return { csr: Buffer.from(request.rawData), key: await pemOf(keys.privateKey) };
}

const rsa = {
  name: 'RSASSA-PKCS1-v1_5',
  hash: 'SHA-256',
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
} as const;

/** A self-signed RSA client certificate with which `user` logs on to a Windows guest. */
export async function issueLogonCertificate(parts: {
  readonly user: string;
  readonly clock: Clock;
  readonly random: Random;
}): Promise<CertificateAndKey> {
  const x509 = await loadX509();
  const keys = await webcrypto.subtle.generateKey(rsa, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(parts.random),
    name: [{ CN: [parts.user] }],
    ...validity(parts.clock, caDays),
    signingAlgorithm: rsa,
    keys,
    extensions: [
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension([{ type: 'upn', value: `${parts.user}@localhost` }]),
    ],
  });
  return { certificate: certificate.toString('pem'), key: await pemOf(keys.privateKey) };
}

async function makeKeys(random?: Random): Promise<webcrypto.CryptoKeyPair> {
  const pair = random?.keyPair?.();
  if (pair === undefined) return webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  return {
    privateKey: pair.privateKey.toCryptoKey(algorithm, true, ['sign']),
    publicKey: pair.publicKey.toCryptoKey(algorithm, true, ['verify']),
  };
}

async function pemOf(key: webcrypto.CryptoKey): Promise<string> {
  const x509 = await loadX509();
  const raw = await webcrypto.subtle.exportKey('pkcs8', key);
  return `${x509.PemConverter.encode(raw, x509.PemConverter.PrivateKeyTag)}\n`;
}

async function keyOf(pem: string): Promise<webcrypto.CryptoKey> {
  const x509 = await loadX509();
  const raw = x509.PemConverter.decodeFirst(pem);
  return webcrypto.subtle.importKey('pkcs8', raw, algorithm, false, ['sign']);
}

/** The leading zero digit keeps the number positive in DER. */
function serialNumber(random: Random): string {
  return `0${randomHex(random, 16).slice(1)}`;
}

function validity(clock: Clock, days: number): { notBefore: Date; notAfter: Date } {
  // An hour of grace for nodes whose clocks are behind.
  const notBefore = new Date(Math.max(0, clock.earliestUs() / 1000 - 3_600_000));
  return { notBefore, notAfter: new Date((clock.latestUs() + days * dayUs) / 1000) };
}

function isAddress(host: string): boolean {
  return /^[0-9.]+$/.test(host) || host.includes(':');
}
