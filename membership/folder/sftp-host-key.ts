/** The host key of SFTP, which members share and backups contain like all of `secrets/`. */
import { generateKeyPairSync } from 'node:crypto';
import type { Clock } from '#common/clock';
import { type DataFolder, ensureSecret } from './data-folder.ts';
import { followSecret } from './replaceable-secret.ts';

export const hostKeyFile = 'shared-sftp-host-key';

/** If members create a key at the same time, the cluster's replaces the others while they run. */
export function followHostKey(folder: DataFolder, clock: Clock): () => string {
  const first = ensureSecret(folder, hostKeyFile, () => {
    // More clients support ECDSA than Ed25519.
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    return String(privateKey.export({ type: 'sec1', format: 'pem' })).trim();
  });
  const present = followSecret(folder, hostKeyFile, clock);
  return () => present() ?? first;
}
