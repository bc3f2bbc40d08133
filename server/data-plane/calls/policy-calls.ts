/** The operator's calls about asynchronous buckets. */
import { Failure, isoSeconds } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import { type ObjectService, regionsOf } from '#objects';
import type { BucketRegionsStatus } from '#replicator/regions/bucket-status';
import type { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';

const conflictsMax = 1_000;

export function regionMissing(): Failure {
  const message = 'This cloud has not joined any region. Begin with pileus region invite';
  return new Failure('missing', 'region-missing', message);
}

export function policyCalls(
  { containers }: ObjectService,
  findBuckets: () => AsyncBuckets | undefined,
): Handlers<'policy-' | 'conflict-'> {
  const buckets = (): AsyncBuckets => {
    const opened = findBuckets();
    if (opened !== undefined) return opened;
    throw regionMissing();
  };
  const show = async ({
    account,
    container,
  }: Pick<BucketRegionsStatus, 'account' | 'container'>): Promise<BucketRegionsStatus> => {
    containers.forget(account, container);
    const opened = await containers.open(account, container);
    const stored = regionsOf(opened);
    // A container keeps the name of the policy that it was created with, and has given up since.
    const isFormer = findBuckets()?.policies.cached.some(({ name }) => name === opened.policy);
    const live = stored && { ...stored, ...findBuckets()?.protection.withoutLost(stored) };
    const { copies = [], filling = [], missing = [] } = live ?? {};
    const names = (isWanted: (copy: (typeof copies)[number]) => boolean) =>
      copies.filter(isWanted).map(({ region }) => region);
    return {
      account,
      container,
      policy: stored?.policy ?? (isFormer ? 'default' : opened.policy),
      home: stored?.copies.find(({ tag }) => tag === stored.home)?.region ?? null,
      regions: names(({ isLeaving }) => !isLeaving),
      leaving: names(({ isLeaving }) => isLeaving),
      filling: names(({ tag, isLeaving }) => filling.includes(tag) && !isLeaving),
      missing,
    };
  };
  return {
    'policy-list': async () => (await findBuckets()?.policies.list()) ?? [],
    'policy-add': (policy) => buckets().policies.add(policy),
    'policy-remove': async ({ name }) => {
      await buckets().policies.remove(name);
      return { name };
    },
    'policy-show': show,
    'policy-apply': async ({ name, ...target }) => {
      containers.forget(target.account, target.container);
      const container = await containers.open(target.account, target.container);
      const { segments, isPartial } = await buckets().setPolicy(container, name);
      return { ...(await show(target)), segments, segments_partial: isPartial };
    },
    'conflict-list': async ({ account, container: name, prefix = '' }) => {
      const { entries, more } = await buckets().conflicts(
        { account, name },
        { prefix, limit: conflictsMax },
      );
      // Conflicts outlive their container, but a mistyped name must not look like a container
      // without conflicts.
      if (entries.length === 0) await containers.open(account, name);
      const conflicts = entries.map(({ size, modifiedUs, keptUntilUs, ...conflict }) => ({
        ...conflict,
        bytes: size,
        written_at: isoSeconds(modifiedUs),
        kept_until: isoSeconds(keptUntilUs),
      }));
      return { conflicts, more };
    },
    'conflict-restore': async ({
      account,
      container,
      object: name,
      id,
      as = `${name}.conflict-${id}`,
    }) => {
      await buckets().restoreConflict(
        { container: await containers.open(account, container), name },
        { id, as },
      );
      return { object: as };
    },
  };
}
