/** The foreign stores of S3 bucket replication. `replication-targets.yaml` has the form of `backup-targets.yaml`, and is read again when it changes. */
import * as fs from 'node:fs';
import type { ForeignStores } from '#proxy';
import type { BackupTargets } from './backup-targets.ts';

export function replicationTargets(path: string): ForeignStores {
  let known:
    | { readonly changedMs: number | undefined; readonly targets: BackupTargets }
    | undefined;
  return {
    find: async (account, { target: name, bucket }) => {
      const { allows, readBackupTargets } = await import('./backup-targets.ts');
      const { sendS3 } = await import('./s3-client.ts');
      const changedMs = fs.statSync(path, { throwIfNoEntry: false })?.ctimeMs;
      if (known === undefined || known.changedMs !== changedMs)
        known = { changedMs, targets: readBackupTargets(path) };
      const target = Object.hasOwn(known.targets, name) ? known.targets[name] : undefined;
      if (target === undefined || !allows({ target, bucket }, account.replace(/^AUTH_/, '')))
        return undefined;
      return (request) => sendS3(target, request);
    },
  };
}
