/** The compute steps of a machine's maintenance. Every action is idempotent. */
import { isFailure, isRecent } from '#common';
import { ownerOf, serversOn } from '../availability/eligibility.ts';
import type { ComputeCore } from '../core.ts';
import type { ServerRow } from '../tables.ts';
import { drainServer, planDrain } from './drain.ts';

/** `plan` changes nothing. `migrate` disables the host too. */
export type MaintenanceAction = 'plan' | 'disable' | 'migrate' | 'enable';

/** Distinguishes these hosts from those that an operator has disabled, which stay so. */
const reason = 'pileus maintenance';
const migrationsMax = 2;
const retryUs = 60_000_000;
const listedMax = 5;

/** Returns the servers that could not leave (`plan`) or have not left yet (`migrate`), as text. */
export async function maintainHost(
  core: ComputeCore,
  host: string,
  action: MaintenanceAction,
): Promise<string[]> {
  if (action === 'plan') return shortened(await findObstacles(core, host));
  await core.change(async (transaction) => {
    const hosts = transaction.updateTable('compute_host');
    const update =
      action === 'enable'
        ? hosts.set({ disabled: 0, disabled_reason: null }).where('disabled_reason', '=', reason)
        : hosts
            .set({ disabled: 1, disabled_reason: reason })
            .where('name', '=', host)
            .where('disabled', '=', 0);
    await update.execute();
  });
  return action === 'migrate' ? shortened(await migrate(core, host)) : [];
}

/** A busy server is no obstacle: it migrates when its operation has ended. */
async function findObstacles(core: ComputeCore, host: string): Promise<string[]> {
  const idle = (await leaving(core, host)).filter((one) => one.operation_id === null);
  if (idle.length === 0) return [];
  const ids = new Set(idle.map(({ id }) => id));
  return (await planDrain(core, host)).flatMap((one) =>
    ids.has(one.id) && one.reason !== undefined ? cannotMigrate(one.id, one.reason) : [],
  );
}

async function migrate(core: ComputeCore, host: string): Promise<string[]> {
  const servers = await leaving(core, host);
  const moving = await migratingAt(core, host);
  const obstacles: string[] = [];
  for (const server of servers.filter((one) => one.operation_id === null)) {
    if (moving.size >= migrationsMax) break;
    const obstacle = await begin(core, server);
    if (obstacle === undefined) moving.add(server.id);
    else obstacles.push(cannotMigrate(server.id, obstacle));
  }
  const { size } = new Set([...moving, ...servers.map(({ id }) => id)]);
  return size === 0 ? [] : [`${size} server${size === 1 ? '' : 's'} left to migrate`, ...obstacles];
}

async function begin(core: ComputeCore, server: ServerRow): Promise<string | undefined> {
  if (isRecent(core.clock, server.failed_at_us ?? 0, retryUs))
    return `${server.failure} (retried after a minute)`;
  try {
    return (await drainServer(core, server, ownerOf(core, server))).reason;
  } catch (error) {
    if (isFailure(error, 'busy') || isFailure(error, 'unreachable')) return error.message;
    throw error;
  }
}

/** A server that failed to build has nothing on its host. */
const leaving = async (core: ComputeCore, host: string): Promise<ServerRow[]> =>
  (await serversOn(core.db, host)).filter((one) => one.made === 1 || one.operation_id !== null);

/** A migration needs both of its hosts until its operation ends. */
async function migratingAt(core: ComputeCore, host: string): Promise<Set<string>> {
  const rows = await core.db
    .selectFrom('compute_server')
    .innerJoin('compute_migration', 'compute_migration.id', 'compute_server.operation_id')
    .select('compute_server.id')
    .where((is) => is.or([is('source_host', '=', host), is('target_host', '=', host)]))
    .execute();
  return new Set(rows.map(({ id }) => id));
}

const cannotMigrate = (id: string, why: string): string =>
  `server ${id} cannot migrate: ${why.replace(/\.$/, '')}`;

const shortened = (lines: string[]): string[] =>
  lines.length > listedMax
    ? [...lines.slice(0, listedMax), `and ${lines.length - listedMax} more`]
    : lines;
