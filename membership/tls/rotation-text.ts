/** What `status` and `pileus ca` say about a rotation of the CA. */
import { advice } from '../advice.ts';
import type { CaReport } from '../call-types.ts';

const phaseTexts = {
  trust: 'phase 1 of 3, all machines learn to trust the new CA',
  issue: 'phase 2 of 3, all machines get new keys and certificates',
  drop: 'phase 3 of 3, all machines drop the old CA and its connections',
};

/** Undefined while no rotation runs. */
export function describeRotation({ phase, held, waitingFor }: CaReport): string | undefined {
  if (phase === null) return undefined;
  const head = `the cluster's CA is being replaced: ${phaseTexts[phase]}`;
  if (held) return `${head}. It is held after this phase: ${advice('resume-ca-rotation', {})}`;
  if (waitingFor.length === 0) return head;
  const reasons = waitingFor.map(({ name, reason }) => `${name} (${reason})`).join(', ');
  const options = waitingFor.map(({ name }) => `--without ${name}`).join(' ');
  return `${head}. It waits for ${reasons}: ${advice('rotate-ca-without', { options })}`;
}

/** What a removed member's files still give access to after a rotation, and what helps. */
export const remainingExposure: readonly { readonly secret: string; readonly remedy: string }[] = [
  {
    secret: "the administrator's password and S3 key, and all users' S3 keys and password hashes",
    remedy:
      'replace them with `openstack user set --password-prompt USER` and `openstack ec2 credentials create` and `delete`',
  },
  {
    secret: 'the master keys of encrypted objects and volumes, and the data on its disks',
    remedy: 'run `pileus key rotate` for new objects, and erase its disks',
  },
  {
    secret: 'the metrics token',
    remedy: 'write a new one to secrets/metrics-token, and run `pileus restart`',
  },
  {
    secret: "the ACME account and the certificate's key, and the credentials in settings files",
    remedy: 'revoke them at their issuers',
  },
  {
    secret:
      'the keys of tokens, dashboard and S3 sessions, NBD exports and region links, and the CAs of the managed database and OVN',
    remedy:
      'Pileus cannot replace these. Erase its data folder, or block the machine from all ports of the cluster',
  },
];
