import { isFailure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { AdminCredentials, Identity } from '#core/identity';
import { unlessMissing } from '#core/operations';
import type { ObjectService } from '#objects';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import type { FirstStartConfig } from '../first-start.ts';

export interface FirstBucketParts {
  readonly identity: Pick<Identity, 'projectId'>;
  readonly admin: Pick<AdminCredentials, 'project'>;
  readonly objects: { readonly containers: Pick<ObjectService['containers'], 'create' | 'open'> };
}

const accountIn = async ({ identity, admin }: FirstBucketParts) =>
  accountOf((await identity.projectId(admin.project)) ?? '');

/** An interrupted first start may have created some of `pending` already. */
export async function createBuckets(
  parts: FirstBucketParts & { readonly objects: Pick<ObjectStore, 'buckets'> },
  pending: readonly string[],
  { buckets, anonymous, isEveryStart }: FirstStartConfig,
) {
  for (const name of new Set([...pending, ...(isEveryStart ? buckets : [])])) {
    const access = anonymous.get(name);
    const system =
      access === undefined
        ? {}
        : (await import('#proxy/s3/config/anonymous-policy')).anonymousPolicyField(name, access);
    const spec = {
      account: await accountIn(parts),
      name,
      system: { ...(await parts.objects.buckets.newFields()), ...system },
      globalName: true,
      exclusive: true,
    };
    try {
      await parts.objects.containers.create(spec);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // A cloud that has data must start without the bucket. `up` names the buckets that are
      // missing.
      if (error.code !== 'container-exists' && pending.includes(name)) throw error;
    }
  }
}

export const firstBucketCalls = (parts: FirstBucketParts): Handlers<'missing-buckets'> => ({
  'missing-buckets': async (args) => {
    const account = await accountIn(parts);
    const missing: string[] = [];
    for (const name of args.names)
      if ((await unlessMissing(parts.objects.containers.open(account, name))) === undefined)
        missing.push(name);
    return missing;
  },
});
