/** Who may run containers. They share the host's kernel, so the operator decides. */
import { findRow } from '#core/state';
import type { Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { containerDriver } from '../drivers/capabilities.ts';
import { computeFailure } from '../failures.ts';

type Parts = Pick<ComputeCore, 'db' | 'change' | 'log' | 'projects' | 'settings'>;

const rule = 'os_compute_api:servers:create:container';
const setting = 'memberContainers';

/**
 * Decides once what `auto` means. Release 88e80482 let every member create containers, and a cloud
 * whose members did so keeps allowing it, also after those containers are deleted.
 */
export async function ensureContainerDefault(core: Parts): Promise<void> {
  if ((await findRow(core.db, 'compute_default', { name: setting })) !== undefined) return;
  const value = (await hasMemberContainers(core)) ? 'allow' : 'deny';
  await core.change((transaction) =>
    transaction
      .insertInto('compute_default')
      .values({ name: setting, value })
      .onConflict((conflict) => conflict.column('name').doNothing())
      .execute(),
  );
  if (value === 'allow' && core.settings.memberContainers === 'auto')
    core.log.warn(
      "members have containers, so all members may keep creating them on the hosts' kernels; to stop that, set compute.memberContainers to deny",
    );
}

async function hasMemberContainers(core: Parts): Promise<boolean> {
  const owners = await core.db
    .selectFrom('compute_server')
    .select(['user_id', 'project_id'])
    .distinct()
    .where('driver', '=', containerDriver.name)
    .where('deleted_at_us', 'is', null)
    .execute();
  for (const owner of owners)
    if (!(await core.projects.isAdmin(owner.user_id, owner.project_id))) return true;
  return false;
}

export async function mayRunContainers(core: ComputeCore, request: Request): Promise<boolean> {
  if (request.may(rule)) return true;
  const { memberContainers } = core.settings;
  if (memberContainers !== 'auto') return memberContainers === 'allow';
  return (await findRow(core.db, 'compute_default', { name: setting }))?.value === 'allow';
}

/** For every request that chooses a server's image. No other request changes a server's driver. */
export async function requireDriverAccess(
  core: ComputeCore,
  request: Request,
  driver: string | null | undefined,
): Promise<void> {
  if (driver !== containerDriver.name || (await mayRunContainers(core, request))) return;
  throw computeFailure('forbidden', {
    why: `Policy doesn't allow ${rule} to be performed. Containers share the host's kernel, so this cloud restricts them. Use a virtual machine image, or ask the operator to set compute.memberContainers to allow.`,
  });
}
