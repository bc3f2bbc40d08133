/** Starts the protection of a cloud, or changes it. What the request omits stays as it is. */
import { Failure } from '#common';
import { formatExactDuration } from '#common/amounts';
import type { ArgumentsOf } from '#wire/operator/call-table';
import type { Protection } from './backup-records.ts';
import type { backupCallTable } from './call-table.ts';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import { dayMs, defaultPlan } from './default-plan.ts';
import { updateScrub } from './marks.ts';
import { listBackups } from './repository/manifests.ts';
import { claimRepository } from './repository/writer.ts';
import { listCancelledBuckets, listRestoringBuckets } from './restoring/source-name.ts';
import type { Access, Plan } from './schemas.ts';
import { volumeItems } from './writing/cloud-items.ts';

type Request = ArgumentsOf<typeof backupCallTable, 'backup-protect'>;

export const notProtected = (): Failure =>
  new Failure(
    'missing',
    'not-protected',
    'The cloud has no backup target. Name one with `pileus backup protect s3://BUCKET/PREFIX`',
  );

export async function protect(parts: CloudParts, request: Request): Promise<void> {
  const { records } = parts;
  const claimed = request.repository && (await claim(parts, request.repository, request));
  await records.protection.update((present) => {
    const isSame = claimed === undefined || claimed.writer === present?.writer;
    const found = isSame ? present : claimed;
    if (found === undefined) throw notProtected();
    // A plan reaches the target with a backup, and a restored cloud continues with that plan.
    const changes = { plan: planOf(found.plan, request), requests: found.requests + 1, errors: [] };
    return { ...found, ...changes, access: request.repository ?? found.access };
  });
  // A run of the scrub is followed by a prune, under the new retention.
  const { access } = (await records.protection.find()) ?? {};
  if (access !== undefined) await updateScrub(parts, access, () => ({ checked: '' }));
  await records.restore.update(() => undefined);
}

async function claim(parts: CloudParts, access: Access, request: Request): Promise<Protection> {
  const { records } = parts;
  // Running imports get the new keys, even if the rest of the request is refused.
  await records.source(access.id).update((known) => known && access);
  await checkRestored(parts, request);
  const present = await records.protection.find();
  const repository = openRepository(parts, access);
  const former = await records.former.find();
  const running = present?.access.id === access.id ? present : undefined;
  const known = running ?? (former?.id === access.id ? former : undefined);
  // The default retention must not prune what an earlier plan was keeping.
  const backups = await listBackups(repository);
  const last = backups.findLast(({ manifest }) => manifest)?.manifest;
  const newest = backups.at(-1);
  if (newest && !newest.manifest && known === undefined && request.keepMs === undefined) {
    const message = `The newest backup, ${newest.id}, cannot be read, so its retention is unknown. Try again, or give the retention with --keep`;
    throw new Failure('corrupt', 'backup-damaged', message);
  }
  // The plan may be refused, and so is checked before the claim, which shuts the former writer out.
  const plan = planOf(known?.plan ?? last?.plan ?? present?.plan ?? defaultPlan, request);
  const writer = await claimRepository(repository, known?.writer);
  const found = {
    ...(last && { newest: last.summary }),
    ...(known?.lossUs && { lossUs: known.lossUs }),
  };
  const [requests, epoch] = [last?.summary.request ?? 0, { id: writer }];
  return { requests, errors: [], ...found, ...running, access, writer, plan, epoch };
}

/** The next backup of each volume is then a full one. */
export async function releaseVolumes(parts: CloudParts): Promise<void> {
  for await (const { id } of volumeItems(parts, (await parts.owners()).projects))
    await parts.volumes.release(id);
}

/** The backups of an incomplete cloud would in time displace the backups that have the rest. */
async function checkRestored(parts: CloudParts, { acceptsLoss }: Request): Promise<void> {
  const restore = await parts.records.restore.find();
  if (restore === undefined) return;
  if (restore.volumesLeft + (await listRestoringBuckets(parts)).length > 0)
    throw new Failure(
      'conflict',
      'restore-running',
      'The cloud is still being restored, and its backup would lack data. See `pileus backup status`',
    );
  const [missing] = [...restore.failures.examples, ...(await listCancelledBuckets(parts))];
  if (missing === undefined || acceptsLoss) return;
  const message = `The restore has left out ${missing}. Restore by name what \`pileus backup status\` lists, before its backups are pruned, and then add --accept-loss`;
  throw new Failure('conflict', 'restore-incomplete', message);
}

function planOf(plan: Plan, request: Request): Plan {
  const { everyMs = plan.everyMs, keepMs = plan.keepMs, scrubMs = plan.scrubMs } = request;
  const { startMs = plan.startMs ?? null, bytesPerSecond = plan.bytesPerSecond } = request;
  if (startMs !== null && dayMs % everyMs !== 0 && everyMs % dayMs !== 0) {
    const message = `Backups every ${formatExactDuration(everyMs)} cannot start at one time of day. Give --every as whole days or as a part of a day, such as 6h, or give --start any`;
    throw new Failure('invalid', 'bad-backup-plan', message);
  }
  const all = [...(request.includesAll ? [] : plan.excluded), ...request.exclude];
  return {
    everyMs,
    keepMs,
    ...(scrubMs && { scrubMs }),
    ...(startMs !== null && { startMs }),
    ...(bytesPerSecond && { bytesPerSecond }),
    excluded: [...new Map(all.map((one) => [one.id, one])).values()],
  };
}
