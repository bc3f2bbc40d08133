/** What `status` and `pileus ca` say about a rotation of the CA. */
import { advice } from '../advice/advice.ts';
import type { CaReport } from '../call-types.ts';

const phaseTexts = {
  trust: 'phase 1 of 3, all machines learn to trust the new CA',
  issue: 'phase 2 of 3, all machines get new keys and certificates',
  drop: 'phase 3 of 3, all machines drop the old CA and its connections, and a managed database restarts with a new CA',
};

const pendingText =
  'the secrets of a removed member are still to be replaced. The controller continues, and `pileus ca show` reports the progress';

const thenText =
  ", and after it the administrator's credentials, which a removed member can use until then";

/** Undefined while no rotation runs. */
export function describeRotation(report: CaReport): string | undefined {
  const { phase, held, waitingFor, tokenKeysError } = report;
  if (phase === null) return report.isRemovalPending === true ? pendingText : undefined;
  const then = report.isRemovalPending === true ? thenText : '';
  const head = `the cluster's CA is being replaced${then}: ${phaseTexts[phase]}`;
  if (held) return `${head}. It is held after this phase: ${advice('resume-ca-rotation', {})}`;
  if (waitingFor.length === 0 && tokenKeysError !== undefined)
    return `${head}. The token keys cannot be replaced yet (${tokenKeysError}). The rotation ends by itself when the control plane runs and, in a joined region, identity's home answers`;
  if (waitingFor.length === 0) return head;
  const reasons = waitingFor.map(({ name, reason }) => `${name} (${reason})`).join(', ');
  const options = waitingFor.map(({ name }) => `--without ${name}`).join(' ');
  return `${head}. It waits for ${reasons}: ${advice('rotate-ca-without', { options })}`;
}

interface Exposure {
  readonly secret: string;
  readonly remedy: string;
}

/** `node remove` replaces these secrets, and a rotation of the CA alone does not. */
export const clientSecrets: readonly Exposure[] = [
  {
    secret: "the administrator's password and S3 key",
    remedy: 'run `pileus user rotate-admin`, and give its clients the new ones',
  },
  {
    secret: 'the metrics token',
    remedy: 'run `pileus ca rotate-metrics-token`, and give Prometheus the new one',
  },
];

/** What a removed member's files still give access to after its removal, and what helps. */
export const remainingExposure: readonly Exposure[] = [
  {
    secret: "other users' S3 keys and password hashes, IAM access keys, and temporary URL keys",
    remedy:
      'their owners replace them, as with `pileus user password USER` and `openstack ec2 credentials create` and `delete`',
  },
  {
    secret: 'the NBD export names and pre-shared keys of attachments from before the rotation',
    remedy:
      'list them with `pileus volume attachments VOLUME`, and renew each with `pileus volume detach VOLUME ATTACHMENT` and `pileus volume export VOLUME`. Detach and attach the volumes of servers with `openstack`',
  },
  {
    secret: 'the master key, the keys of encrypted objects and volumes, and the data on its disks',
    remedy:
      'run `pileus master-key replace FILE`, `pileus data-key rotate` and `pileus data-key retire`, and erase its disks',
  },
  {
    secret: "the ACME account and the certificate's key, and the credentials in settings files",
    remedy: 'revoke them at their issuers',
  },
];
