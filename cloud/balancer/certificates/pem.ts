/** Re-encodes a tenant's keys and certificates, so that nothing else reaches HAProxy. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { tryTool } from '#common/system/tools';

const opensslMs = 5_000;
const nobodyUid = 65_534;

const blocksOf = (text: string, label: string): string[] =>
  text.match(new RegExp(`-----BEGIN ${label}-----[A-Za-z0-9+/=\\s]+-----END ${label}-----`, 'g')) ??
  [];

function certificatesOf(text: string): X509Certificate[] {
  const certificates = blocksOf(text, 'CERTIFICATE').map((block) => new X509Certificate(block));
  if (certificates.length === 0) throw new Error('it has no PEM certificate');
  return certificates;
}

export const caPem = (text: string): string => certificatesOf(text).join('');

export function crlPem(text: string): string {
  const crl = blocksOf(text, 'X509 CRL');
  if (crl.length === 0) throw new Error('it has no PEM revocation list');
  createSecureContext({ crl });
  return `${crl.join('\n')}\n`;
}

export function identityPem(text: string): string {
  const [block] = blocksOf(text, '(?:RSA |EC )?PRIVATE KEY');
  if (block === undefined) throw new Error('it has no unencrypted private key');
  const privateKey = createPrivateKey(block);
  const all = certificatesOf(text);
  const leaf = all.find((one) => one.checkPrivateKey(privateKey));
  if (leaf === undefined) throw new Error('its private key does not match its certificate');
  const cert = [leaf, ...all.filter((one) => one !== leaf)].join('');
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  // Refuses weak keys and signatures, as HAProxy would.
  createSecureContext({ cert, key });
  return `${cert}${key}`;
}

export const unpackPkcs12 = (bundle: Buffer): Promise<string> =>
  openssl(['pkcs12', '-nodes', '-legacy'], bundle, {
    passphrase: '',
    problem: 'it is not a PKCS12 bundle without a passphrase',
  });

export const decryptKey = (key: Buffer, passphrase: string): Promise<string> =>
  openssl(['pkey'], key, {
    passphrase,
    problem: 'its passphrase does not decrypt its private key',
  });

/** In a process with a deadline, because the tenant chooses the cost of key derivation. */
async function openssl(
  args: readonly string[],
  input: Buffer,
  { passphrase, problem }: { passphrase: string; problem: string },
): Promise<string> {
  const { stdout, failure } = await tryTool(['openssl', ...args, '-passin', 'env:PASSPHRASE'], {
    env: { PASSPHRASE: passphrase },
    cwd: '/',
    input,
    timeoutMs: opensslMs,
    user: process.getuid?.() === 0 ? { uid: nobodyUid, gid: nobodyUid } : undefined,
  });
  if (failure === undefined) return stdout;
  const isMissing = failure.facts.reason === 'ENOENT';
  throw new Error(isMissing ? 'the controller lacks the package openssl' : problem, {
    cause: failure,
  });
}
