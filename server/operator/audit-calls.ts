/** The audit records of the calls on the control socket, which the `pileus` commands make. */
import { type Clock, type FailureKind, isFailure, type Random, randomUuid } from '#common';
import { type AuditSink, inWords } from '#common/audit/audit-record';
import { type CallName, callTable } from '#core/control/calls/call-table';
import type { OperatorCall } from './server.ts';

/** Every other call is recorded, so a new call is recorded too. */
const reads: ReadonlySet<string> = new Set<CallName>([
  ...(['info', 'status', 'verify', 'history', 'doubtful-documents', 'missing-buckets'] as const),
  ...(['forecast-loss', 'forecast-join', 'forecast-code'] as const),
  ...(['largest-buckets', 'replication-backlog'] as const),
  ...(['ring-plan', 'disk-check', 'join-progress', 'node-may-stop', 'host-certified'] as const),
  ...(['region-wait', 'region-verify', 'region-under-replicated', 'user-account'] as const),
  ...(['event-end', 'stack-plan', 'stack-files', 'stack-replay', 'stack-explain'] as const),
  ...(['volume-snapshots', 'volume-attachments', 'bucket-find', 'bucket-traffic'] as const),
  // What the command then does with the token is recorded.
  'user-admin-token',
  ...(['bucket-restore-plan', 'target-compare'] as const),
  ...(['cloud-check-settings', 'members-check-settings'] as const),
]);

export const isReadingCall = (name: string): boolean =>
  reads.has(name) || /-(list|show|status|stats)$/.test(name);

/** Calls whose names are not a noun followed by a verb. */
const described: Partial<Record<CallName, string>> = {
  'stop-guests': 'stop guests',
  'replicator-round': 'run replicator',
  'ring-add-device': 'add device to ring',
  'disk-accept-loss': 'accept loss of disk',
  'ca-rotate-metrics-token': 'rotate metrics token',
  'ca-issue': 'issue certificate',
  'failover-switchover': 'switch controller',
  'failover-recover': 'recover controller',
  'failover-export': 'export database',
  'settings-export': 'export settings of buckets and IAM',
  'user-role': 'set role of user',
  'user-password': 'set password of user',
  'user-totp-enrol': 'enrol second factor of user',
  'user-totp-reset': 'reset second factor of user',
  'user-key-suspend': 'suspend access key',
  'user-key-resume': 'resume access key',
  'credential-hand-over': 'hand over credentials',
  'credential-peer-hand-over': 'hand over credentials',
  'credential-link-end': 'end share link',
  'credential-link-create': 'create share link',
  'user-rotate-admin': 'rotate credentials of administrator',
  'user-replace-token-keys': 'replace token keys',
  'bucket-quota': 'set quota of bucket',
  'user-iam-create': 'create IAM user',
  'bucket-restore-start': 'restore bucket',
  'bucket-conversion-cancel': 'cancel conversion of bucket',
  'bucket-restore-cancel': 'cancel restore of bucket',
  'bucket-task-start': 'start task in bucket',
  'bucket-task-stop': 'stop object task',
  'bucket-task-delete': 'forget object task',
  'bucket-set': 'change bucket',
  'bucket-public': 'set public access of bucket',
  'bucket-website': 'set website of bucket',
  'bucket-links-end': 'end links of bucket',
  'bucket-v2-links-allow': 'allow links of Signature Version 2 to bucket',
  'bucket-grant': 'grant access to bucket',
  'bucket-revoke': 'revoke access to bucket',
  'tenant-project-create': 'create project',
  'tenant-policy-set': 'set policy of bucket',
  'tenant-public-set': 'set public access of bucket',
  'tenant-grant-set': 'set grant of bucket',
  'tenant-user-create': 'create user',
  'tenant-user-policy-set': 'set policy of IAM user',
  'tenant-role-set': 'set role of user',
  'tenant-key-set': 'set key of user',
  'master-key-propose': 'generate master key',
  'backup-protect': 'schedule backups',
  'backup-passphrase': 'change passphrase of backups',
  'backup-unprotect': 'end scheduled backups',
  'backup-restore-bucket': 'restore bucket from backup',
  'backup-restore-volume': 'restore volume from backup',
  'volume-set': 'change volume',
  'region-set': 'change region',
  'volume-backup': 'back up volume',
};

export function describeCall(name: CallName): string {
  const words = inWords(name).split(' ');
  return described[name] ?? [...words.slice(-1), ...words.slice(0, -1)].join(' ');
}

/** In the order in which they name the call's resource. */
const naming = ['volume', 'container', 'name', 'device', 'key', 'id', 'address', 'host', 'to'];

/**
 * The only text arguments that are recorded. Other text arguments are passwords, tokens and URLs.
 */
const shown = new Set([
  ...naming,
  ...['account', 'project', 'role', 'snapshot', 'attachment', 'backup', 'image', 'source'],
  ...['bucket', 'regions', 'devices', 'ids', 'without', 'job', 'reason', 'durability', 'revision'],
  ...['path', 'folder', 'file', 'package', 'user', 'access', 'limits', 'keyName'],
  ...['prefix', 'mode', 'iam', 'right', 'policyName', 'paths', 'remove', 'retire', 'weights'],
  ...['acl', 'block', 'blocks', 'unblock', 'projects', 'format'],
]);

const statuses: Partial<Record<FailureKind, number>> = {
  invalid: 400,
  denied: 403,
  missing: 404,
  conflict: 409,
  busy: 503,
  unreachable: 503,
  closed: 503,
};

export interface CallAuditParts {
  readonly audit: AuditSink;
  readonly clock: Clock;
  readonly random: Random;
  /** The machine on which the command runs. */
  readonly machine: string;
}

const isCallName = (name: string): name is CallName => Object.hasOwn(callTable, name);

export function audited(call: OperatorCall, parts: CallAuditParts): OperatorCall {
  const { audit, clock, random, machine } = parts;
  return async (name, args, report, operator) => {
    // A command that waits repeats its call with `resumes`.
    if (!isCallName(name) || isReadingCall(name) || args.resumes === true)
      return await call(name, args, report, operator);
    const record = (status: number, result?: unknown) =>
      audit.record({
        ...subjectOf(name, args, result),
        atUs: clock.latestUs(),
        service: 'cli',
        action: `cli:${name}`,
        description: describeCall(name),
        method: 'POST',
        path: `/${name}`,
        status,
        userName: operator,
        from: machine,
        requestId: `req-${randomUuid(random)}`,
      });
    const result = await call(name, args, report, operator).catch(async (error: unknown) => {
      await record((isFailure(error) && statuses[error.kind]) || 500);
      throw error;
    });
    await record(200, result);
    return result;
  };
}

function subjectOf(name: CallName, args: Readonly<Record<string, unknown>>, result: unknown) {
  const main = naming.find((key) => typeof args[key] === 'string');
  const given = main === undefined ? undefined : String(args[main]);
  const made: Readonly<Record<string, unknown>> = { ...(typeof result === 'object' && result) };
  const isSame = typeof made.id === 'string' && [made.id, made.name].includes(given);
  const details = Object.entries(args).filter(
    ([key, value]) =>
      key !== main &&
      Object.hasOwn(callTable[name].schema.properties, key) &&
      (shown.has(key) || value === true || (typeof value === 'number' && key !== 'password')),
  );
  return {
    resourceType: typeOf(name, args),
    resourceId: isSame ? String(made.id) : undefined,
    resourceName: isSame && typeof made.name === 'string' ? made.name : given,
    ...(typeof made.project_id === 'string' && {
      projectId: made.project_id,
      projectName: String(made.project),
    }),
    details: Object.fromEntries([
      ...details.flatMap(([key, value]) => detailsOf(key, value)),
      ...credentialsIn(name, result),
    ]),
  };
}

/** The credentials that a call has created or moved, which its arguments do not name. */
function credentialsIn(name: CallName, result: unknown): string[][] {
  if (name.endsWith('-hand-over') && Array.isArray(result))
    return detailsOf(
      'ids',
      result.map(({ id }) => id),
    );
  const { access_key: key, s3 } = Object(result);
  const made = name.endsWith('-create') ? (key ?? s3?.access_key) : undefined;
  return typeof made === 'string' ? [['key', made]] : [];
}

/** `pileus apply` changes the same resources as the other commands. */
function typeOf(name: CallName, args: object): string | undefined {
  if (name.endsWith('-hand-over')) return 'user';
  if (!name.startsWith('tenant-')) return name.split('-', 1)[0];
  return 'container' in args ? 'bucket' : name === 'tenant-project-create' ? 'project' : 'user';
}

/** A map, such as the limits of a quota, has a detail for each entry. */
const detailsOf = (key: string, value: unknown): string[][] =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.entries(value).map(([name, one]) => [name, String(one)])
    : Array.isArray(value) && value.length === 0
      ? []
      : [[key, String(value)]];
