/** `mc admin info`, `mc quota` and the usage in `mc stat`, for the caller's project. */
import { Type } from 'typebox';
import { type AdminCall, type AdminOperations, plain, timeOf } from './admin-call.ts';
import { invalidArgument } from './admin-failure.ts';

/** Any project may ask, so it says nothing about machines and disks. */
async function serverInfo(call: AdminCall) {
  const { objects, settings, clock, startedMs, version } = call.services;
  const usage = await objects.accounts.recentUsage(call.account);
  const endpoint = call.host;
  const uptime = Math.floor((clock.monotonicMs() - startedMs) / 1000);
  return {
    mode: 'online',
    region: settings.region,
    buckets: { count: usage.containers },
    objects: { count: usage.objects },
    usage: { size: usage.bytes },
    backend: { backendType: 'FS' },
    servers: [{ state: 'online', endpoint, uptime, version: `Pileus ${version}`.trim() }],
  };
}

/** Each bucket is counted, so a project with more gets only its first buckets. */
const bucketsMax = 1_000;

async function dataUsage(call: AdminCall) {
  const { accounts } = call.services.objects;
  const total = await accounts.recentUsage(call.account);
  const page = await accounts.listContainers(call.account, { limit: bucketsMax, usage: true });
  const buckets = page.entries.flatMap((entry) =>
    entry.name === undefined
      ? []
      : [[entry.name, { size: entry.bytes, objectsCount: entry.objects }]],
  );
  return {
    lastUpdate: timeOf(call.nowMs),
    objectsCount: total.objects,
    objectsTotalSize: total.bytes,
    bucketsCount: total.containers,
    bucketsUsageInfo: Object.fromEntries(buckets),
  };
}

const count = Type.Optional(Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }));
const Quota = Type.Object({ quota: count, size: count, rate: count, requests: count });

/** Swift's container quota, which S3 enforces too. */
const quotaField = 'quota-bytes';

export const serverOperations: AdminOperations = {
  'GET info': { name: 'ServerInfo', action: 'ServerInfo', parameters: {}, run: serverInfo },
  'GET datausageinfo': {
    name: 'DataUsageInfo',
    action: 'DataUsageInfo',
    parameters: {},
    run: dataUsage,
  },
  'GET get-bucket-quota': {
    name: 'GetBucketQuota',
    action: 'GetBucketQuota',
    parameters: plain('bucket'),
    run: async (call) => {
      const size = Number((await call.bucket()).metadata[quotaField] ?? 0);
      return { quota: size, size, ...(size > 0 && { quotatype: 'hard' }) };
    },
  },
  'PUT set-bucket-quota': {
    name: 'SetBucketQuota',
    action: 'SetBucketQuota',
    parameters: plain('bucket'),
    changes: ['bucket', 'bucket'],
    run: async (call) => {
      const bucket = await call.bucket();
      const { quota, size, rate, requests } = await call.json(Quota);
      if (rate || requests)
        throw invalidArgument(
          'Only the operator sets rate limits, with `pileus quota set`. Set only a size.',
        );
      const bytes = size || quota;
      call.audit(bucket.name, { bytes: String(bytes || 'none') });
      await call.services.buckets.update(bucket, ({ metadata }) => {
        const { [quotaField]: _, ...others } = metadata;
        return { metadata: bytes ? { ...others, [quotaField]: String(bytes) } : others };
      });
    },
  },
};
