import type { AdminCredentials, Identity } from '#cloud/identity';
import { unlessMissing } from '#cloud/operations';
import { isFailure } from '#common';
import type { ObjectService } from '#objects';
import { accountOf } from '#proxy/authenticator';
import type { Handlers } from '../../operator/call-table.ts';

export interface FirstBucketParts {
  readonly identity: Pick<Identity, 'projectId'>;
  readonly admin: Pick<AdminCredentials, 'project'>;
  readonly objects: { readonly containers: Pick<ObjectService['containers'], 'create' | 'open'> };
}

const accountIn = async ({ identity, admin }: FirstBucketParts) =>
  accountOf((await identity.projectId(admin.project)) ?? '');

/** An interrupted first start may have created some of them already. */
export async function createBuckets(parts: FirstBucketParts, names: readonly string[]) {
  for (const name of names) {
    const spec = { account: await accountIn(parts), name, globalName: true, exclusive: true };
    try {
      await parts.objects.containers.create(spec);
    } catch (error) {
      if (!isFailure(error, 'conflict') || error.code !== 'container-exists') throw error;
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
