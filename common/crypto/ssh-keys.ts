/** An SSH key is stored as an access key, named after the key and user (proxy/sftp/DESIGN.md). */
import { createPublicKey, hash } from 'node:crypto';
import { Failure } from '../failure.ts';

const rsaBitsMin = 2048;

/** `text` is as in a `.pub` file. The library is loaded only here, and by the SFTP listener. */
export async function parseSshKey(text: string) {
  const refused = (message: string) => new Failure('invalid', 'bad-ssh-key', message);
  const key = (await import('ssh2')).default.utils.parseKey(text.trim());
  if (key instanceof Error || (text.match(/^(ssh|ecdsa)-/gm) ?? []).length > 1)
    throw refused('Give one public Ed25519, ECDSA or RSA key, such as ~/.ssh/id_ed25519.pub');
  if (key.isPrivateKey()) throw refused('This is a private key. Give the file that ends in .pub');
  const bits = createPublicKey(key.getPublicPEM()).asymmetricKeyDetails?.modulusLength;
  if (key.type === 'ssh-dss' || (bits ?? rsaBitsMin) < rsaBitsMin)
    throw refused('The SSH key is too weak. Create one with `ssh-keygen -t ed25519`');
  return { digest: digestOfSshKey(key.getPublicSSH()), comment: key.comment.slice(0, 64) };
}

/** `key` is the public key in SSH's wire format. */
export const digestOfSshKey = (key: Uint8Array): string => hash('sha256', key, 'base64url');

/** Anybody may register a known public key, and only an ID denotes one user in the whole cloud. */
export const accessKeyOfSshKey = (digest: string, userId: string): string =>
  `ssh-${digest}.${userId}`;

export const loginOf = (accessKey: string): string => accessKey.slice(48);

export const isSshKey = (accessKey: string): boolean => /^ssh-[\w-]{43}\./.test(accessKey);

/** Whoever could choose such an access key would receive the logins of its user. */
export const reservedForSsh = 'Access keys of this form are reserved for SSH keys. Choose another.';

/** As `ssh-keygen -l` prints it. */
export const fingerprintOf = (accessKey: string): string =>
  `SHA256:${accessKey.slice(4, 47).replaceAll('-', '+').replaceAll('_', '/')}`;
