/** Generates and fingerprints key pairs: OpenSSH RSA keys, and x509 certificates for Windows. */
import { createHash, generateKeyPair, X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import type { Clock, Random } from '#common';
import { withLineFeeds } from '#common/text';
import { issueLogonCertificate } from '#wire';
import { refused } from './failures.ts';

export type KeyType = 'ssh' | 'x509';

export interface KeyMaterial {
  readonly publicKey: string;
  /** PEM. It is returned once to the caller, and never stored. */
  readonly privateKey: string;
}

const certificateStart = '-----BEGIN CERTIFICATE-----';

/** Windows programs begin a file with the mark. OpenSSH and cloud-init then ignore the key. */
export const withoutByteOrderMarks = (publicKey: string): string =>
  publicKey.replaceAll('\uFEFF', '');

/** The key as guests read it. Keys that earlier releases stored may have the mark. */
export const keyForGuest = (publicKey: string | null): string =>
  withLineFeeds(withoutByteOrderMarks(publicKey ?? '')).trimStart();

export function keyTypeOf(publicKey: string): KeyType {
  return publicKey.startsWith(certificateStart) ? 'x509' : 'ssh';
}

export async function generateKeyMaterial(
  type: KeyType,
  userId: string,
  seams: { readonly clock: Clock; readonly random: Random },
): Promise<KeyMaterial> {
  if (type === 'x509') {
    const created = await issueLogonCertificate({ user: userId, ...seams });
    return { publicKey: created.certificate, privateKey: created.key };
  }
  const { publicKey, privateKey } = await promisify(generateKeyPair)('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'pkcs1', format: 'der' },
    privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
  });
  return { publicKey: `${openSshOf(publicKey)} Generated-by-Pileus`, privateKey };
}

/** As in Nova: the MD5 of an SSH key, or the SHA-1 of a certificate. */
export function fingerprintOf(type: KeyType, publicKey: string): string {
  return type === 'x509' ? certificatePrint(publicKey) : sshPrint(publicKey);
}

function certificatePrint(pem: string): string {
  try {
    return new X509Certificate(pem).fingerprint.toLowerCase();
  } catch {
    throw refused('Keypair data is invalid: failed to generate X509 fingerprint');
  }
}

/** Fields per key type, including its name (RFC 4253 §6.6, 5656 §3.1, 8709 §4; PROTOCOL.u2f). */
const fieldsOf: Readonly<Record<string, number>> = {
  'ssh-rsa': 3,
  'ssh-dss': 5,
  'ssh-ed25519': 2,
  'ecdsa-sha2-nistp256': 3,
  'ecdsa-sha2-nistp384': 3,
  'ecdsa-sha2-nistp521': 3,
  'sk-ssh-ed25519@openssh.com': 3,
  'sk-ecdsa-sha2-nistp256@openssh.com': 4,
};

function sshPrint(publicKey: string): string {
  const [type = '', data = ''] = keyForGuest(publicKey).split(/[ \t\r\n]+/);
  const bytes = Buffer.from(data, 'base64');
  const fields = fieldsIn(bytes);
  const expected = fieldsOf[type];
  if (fields?.[0] !== type || (expected !== undefined && fields.length !== expected))
    throw refused(`Keypair data is invalid: failed to generate fingerprint${reasonOf(publicKey)}`, {
      field: 'public_key',
    });
  const hex = createHash('md5').update(bytes).digest('hex');
  return hex.match(/../g)?.join(':') ?? '';
}

/** Splits length-prefixed fields. Undefined if the last one is truncated. */
function fieldsIn(bytes: Buffer): string[] | undefined {
  const fields: string[] = [];
  for (let at = 0; at < bytes.length;) {
    if (at + 4 > bytes.length) return undefined;
    const end = at + 4 + bytes.readUInt32BE(at);
    if (end > bytes.length) return undefined;
    fields.push(bytes.toString('latin1', at + 4, end));
    at = end;
  }
  return fields;
}

function reasonOf(text: string): string {
  if (text.includes('PRIVATE KEY')) return ': this is a private key; give the public one (.pub)';
  if (text.includes('BEGIN SSH2 PUBLIC KEY'))
    return ': this is in the format of PuTTY; convert it with ssh-keygen -i';
  if (/^\s*[\w@.-]+[ \t]+[A-Za-z0-9+/]/.test(text))
    return ': the key is truncated or damaged; copy the whole line of the .pub file';
  return ': expected one line such as "ssh-ed25519 AAAA… name"';
}

/** RFC 4253 §6.6: the length-prefixed fields of an RSA key. */
function openSshOf(der: Buffer): string {
  let at = readLength(der, 1).next;
  const integers: Buffer[] = [];
  while (at < der.length && integers.length < 2) {
    const { length, next } = readLength(der, at + 1);
    integers.push(der.subarray(next, next + length));
    at = next + length;
  }
  const [modulus = Buffer.alloc(0), exponent = Buffer.alloc(0)] = integers;
  const word = (bytes: Buffer) => {
    const size = Buffer.alloc(4);
    size.writeUInt32BE(bytes.length);
    return Buffer.concat([size, bytes]);
  };
  const blob = Buffer.concat([word(Buffer.from('ssh-rsa')), word(exponent), word(modulus)]);
  return `ssh-rsa ${blob.toString('base64')}`;
}

function readLength(der: Buffer, at: number): { length: number; next: number } {
  const first = der[at] ?? 0;
  if (first < 0x80) return { length: first, next: at + 1 };
  const bytes = first & 0x7f;
  return { length: der.readUIntBE(at + 1, bytes), next: at + 1 + bytes };
}
