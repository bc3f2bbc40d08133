/** Image quotas, reserved under each image's ID in the transaction that changes the image. */
import type { ImageCore, Tx } from '../core.ts';
import { imageFailure } from '../failures.ts';

const MiB = 1024 * 1024;
const unlimited = -1;

/** Sizes are counted in bytes, and shown to clients in MiB. */
export type ImageQuotaName = 'size_total' | 'stage_total' | 'count_total' | 'count_uploading';

const nameOf = (counted: ImageQuotaName) => `image.${counted}`;

/** A setting of 0 means unlimited. */
const limit = (setting: number) => (setting === 0 ? unlimited : setting);

export function declareQuotas(core: ImageCore): void {
  const { settings } = core;
  const defaults: Record<ImageQuotaName, number> = {
    size_total: settings.projectBytesMax,
    stage_total: settings.projectStagedBytesMax,
    count_total: settings.projectImagesMax,
    count_uploading: settings.projectUploadsMax,
  };
  core.quotas.add(
    (Object.keys(defaults) as ImageQuotaName[]).map((counted) => ({
      resource: nameOf(counted),
      defaultLimit: limit(defaults[counted]),
    })),
  );
}

/** Images without an owner belong to the cloud and count against no quota. */
export async function reserve(
  core: ImageCore,
  tx: Tx,
  image: { readonly id: string; readonly owner: string | null },
  amounts: Partial<Record<ImageQuotaName, number>>,
): Promise<void> {
  if (image.owner === null) return;
  const named = Object.entries(amounts).map(([counted, amount]) => [
    nameOf(counted as ImageQuotaName),
    amount,
  ]);
  await core.quotas.reserve(
    tx,
    { scope: image.owner, holder: image.id },
    Object.fromEntries(named) as Record<string, number>,
  );
}

/** The maximum size of another image: the remaining quota, capped by the upload limit. */
export async function quotaLeft(
  core: ImageCore,
  owner: string | null,
  counted: 'size_total' | 'stage_total',
): Promise<number> {
  const { imageBytesMax } = core.settings;
  if (owner === null) return imageBytesMax;
  const usage = (await core.quotas.usage(owner, 'image'))[nameOf(counted)];
  if (usage === undefined || usage.limit === unlimited) return imageBytesMax;
  const { used } = usage;
  if (used >= usage.limit)
    throw imageFailure('over-quota', {
      scope: owner,
      resource: nameOf(counted),
      limit: usage.limit,
      used,
      requested: 1,
    });
  return Math.min(imageBytesMax, usage.limit - used);
}

/** Sizes are in MiB, and -1 means unlimited, as in Glance's usage API. */
export async function usageView(core: ImageCore, owner: string | null) {
  const usage = owner === null ? {} : await core.quotas.usage(owner, 'image');
  const counted: ImageQuotaName[] = ['size_total', 'stage_total', 'count_total', 'count_uploading'];
  return Object.fromEntries(
    counted.map((name) => {
      const unit = name.startsWith('count') ? 1 : MiB;
      const { limit: most = unlimited, used = 0 } = usage[nameOf(name)] ?? {};
      const shown = most === unlimited ? unlimited : Math.floor(most / unit);
      return [`image_${name}`, { limit: shown, usage: Math.ceil(used / unit) }];
    }),
  );
}
