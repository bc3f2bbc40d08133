/** Compares servers with the storage and the hosts, after a restore of the database. */

import { isFailure, messageOf } from '#common';
import { type Difference, type Differences, inPages, orUnchecked } from '#core/operations';
import { updateRows } from '#core/state';
import { ownerOf } from '../availability/eligibility.ts';
import type { ComputeCore } from '../core.ts';
import { undoPointOf } from '../disk-access.ts';
import { restoreQuota } from '../quotas.ts';
import { beginDelete } from '../resources/servers/servers.ts';
import { disksOf } from '../rows.ts';
import { claim, claimOf } from '../scheduler.ts';
import { changeServers } from '../server-rows.ts';
import { isBroken } from '../status.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { quotaHoldersOf } from '../workflows/changes/retire.ts';
import {
  attachedAfterBackup,
  diskChange,
  ifUnchanged,
  type ServerComparison,
} from './compare-disks.ts';

interface Guest {
  readonly id: string;
  readonly host: string;
  readonly power: string;
}

export async function* compareServers(
  core: ComputeCore,
  comparison: ServerComparison,
): Differences {
  const guests = new Map<string, Guest[]>();
  for (const { name } of await core.db.selectFrom('compute_host').select('name').execute()) {
    try {
      for (const { id, power } of await core.host(name).hypervisor.list())
        guests.getOrInsert(id, []).push({ id, power, host: name });
    } catch (error) {
      if (!isFailure(error)) throw error;
      yield {
        resource: 'host',
        id: name,
        kind: 'unchecked',
        atRisk: true,
        detail: `may run guests that the database does not know: ${messageOf(error)}`,
      };
    }
  }
  const restoredUs = (await core.operations.restore.recovery())?.sinceUs ?? 0;
  const rows = inPages((afterId, limit) =>
    core.db
      .selectFrom('compute_server')
      .selectAll()
      .where('deleted_at_us', 'is', null)
      .where('id', '>', afterId)
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  for await (const server of rows) {
    const own = guests.get(server.id) ?? [];
    guests.delete(server.id);
    if (server.operation_id !== null) continue;
    const wasInBin = server.mode === 'soft-deleted' && server.updated_at_us < restoredUs;
    const differences = compareServer(core, comparison, { server, guests: own, wasInBin });
    yield* orUnchecked({ ...aboutServer(server), atRisk: wasInBin }, differences);
  }
  for (const guest of [...guests.values()].flat()) yield unknownGuest(core, guest);
}

export async function isServerDisk(core: ComputeCore, volumeId: string): Promise<boolean> {
  const disk = await core.db
    .selectFrom('compute_disk')
    .select('id')
    .where('volume_id', '=', volumeId)
    .where('kind', '<>', 'volume')
    .unionAll(undoPointOf(core.db, volumeId))
    .executeTakeFirst();
  return disk !== undefined;
}

const aboutServer = ({ id, project_id }: ServerRow) => ({
  resource: 'server',
  id,
  projectId: project_id,
});

interface Observation {
  readonly server: ServerRow;
  readonly guests: readonly Guest[];
  readonly wasInBin: boolean;
}

async function* compareServer(
  core: ComputeCore,
  comparison: ServerComparison,
  observed: Observation,
): Differences {
  const { server, guests, wasInBin } = observed;
  const about = (detail: string) => ({
    ...aboutServer(server),
    detail: `${JSON.stringify(server.name)} ${detail}`,
  });
  const running = guests.filter(({ power }) => power !== 'off');
  const lostDisks: DiskRow[] = [];
  const remove = () => deleteServer(core, server, lostDisks);
  const disks = server.made === 1 ? await disksOf(core.db, server.id) : [];
  for (const disk of disks) {
    const change = await diskChange(core, comparison, server, disk);
    if (change === 'lost') lostDisks.push(disk);
    else if (change !== undefined)
      yield { ...about(change.detail), kind: 'changed', repair: change.repair };
  }
  if (server.made === 1)
    for (const { detail, repair } of await attachedAfterBackup(core, comparison, server))
      yield { ...about(detail), kind: 'changed', repair };
  if (lostDisks.length > 0) {
    const isDeleted =
      running.length === 0 && (await disksOf(core.db, server.id)).length === lostDisks.length;
    const what = `has lost its disk ${lostDisks.map(({ device }) => device).join(', ')}`;
    const failed = {
      operation_kind: 'server.create',
      failure: `The server ${what}.`,
      failed_at_us: core.clock.latestUs(),
    };
    yield {
      ...about(what),
      kind: isDeleted ? 'missing' : 'changed',
      atRisk: wasInBin && !isDeleted,
      delete: remove,
      repair: isBroken(server)
        ? undefined
        : () => amend(core, server, failed).then(() => 'its status is now ERROR'),
    };
  }
  const guest = running.find(({ host }) => host === server.host) ?? running[0];
  if (wasInBin && lostDisks.length < Math.max(disks.length, 1))
    yield {
      ...about('was soft-deleted at the time of the backup, and may have been restored since'),
      kind: 'pending',
      atRisk: true,
      delete: remove,
      adopt: () => leaveBin(core, server, guest ?? guests[0]),
    };
  else if (
    guest !== undefined &&
    server.mode !== 'soft-deleted' &&
    (guest.host !== server.host || server.power === 'stopped')
  )
    yield {
      ...about(
        `runs on host ${guest.host}, but the database has it ${server.power} on ${server.host ?? 'no host'}`,
      ),
      kind: 'changed',
      atRisk: guest.host !== server.host,
      repair: () =>
        syncWithGuest(core, server, guest).then(
          () => `it is now ${guest.power} on host ${guest.host}`,
        ),
    };
  // Listed under its own ID, to distinguish deleting the guest from deleting the server.
  for (const other of running)
    if (other !== guest) yield { ...unknownGuest(core, other), id: `${other.id}@${other.host}` };
}

const dayUs = 86_400_000_000;

async function leaveBin(
  core: ComputeCore,
  server: ServerRow,
  guest: Guest | undefined,
): Promise<string> {
  if (server.retired_until_us !== null && guest === undefined) {
    // A retired server gets a host and quota back only when its owner restores it.
    const nowUs = core.clock.latestUs();
    await amend(core, server, { retired_until_us: nowUs + dayUs, updated_at_us: nowUs });
    return `it stays soft-deleted for another day: openstack server restore ${server.id}`;
  }
  await syncWithGuest(core, server, guest);
  return 'no longer soft-deleted';
}

function syncWithGuest(
  core: ComputeCore,
  server: ServerRow,
  guest: Guest | undefined,
): Promise<void> {
  const mode = ['shelved', 'offloaded', 'soft-deleted'].includes(server.mode)
    ? 'normal'
    : server.mode;
  const place =
    guest === undefined
      ? {}
      : { host: guest.host, power: guest.power === 'off' ? 'stopped' : guest.power };
  return ifUnchanged(core, server, async (transaction) => {
    await changeServers(core, transaction, (row) => [row('id', '=', server.id)], {
      mode,
      ...place,
      retired_until_us: null,
      updated_at_us: core.clock.latestUs(),
    });
    if (server.retired_until_us !== null)
      for (const holder of await quotaHoldersOf(transaction, server.id))
        await restoreQuota(core, transaction, holder);
    if (guest === undefined || guest.host === server.host) return;
    const host = await transaction
      .selectFrom('compute_host')
      .select('id')
      .where('name', '=', guest.host)
      .executeTakeFirstOrThrow();
    await claim(core, transaction, host.id, claimOf(server));
  });
}

const amend = (core: ComputeCore, server: ServerRow, set: Partial<ServerRow>): Promise<void> =>
  ifUnchanged(core, server, async (transaction) => {
    await changeServers(core, transaction, (row) => [row('id', '=', server.id)], set);
  });

async function deleteServer(
  core: ComputeCore,
  server: ServerRow,
  lostDisks: readonly DiskRow[],
): Promise<string> {
  const initiator = ownerOf(core, server);
  await ifUnchanged(core, server, async (transaction) => {
    // A boot volume that the server no longer holds may be in use elsewhere.
    for (const { id } of lostDisks)
      await updateRows(transaction, 'compute_disk', { id }, { delete_on_termination: 0 });
    await beginDelete(core, transaction, initiator, server);
  });
  return 'it is being deleted, with its remaining disks';
}

function unknownGuest(core: ComputeCore, { id, host, power }: Guest): Difference {
  return {
    resource: 'guest',
    id,
    kind: 'unknown',
    atRisk: true,
    detail: `is ${power} on host ${host}, where the database has no such server`,
    delete: async () => {
      await core.host(host).hypervisor.remove(id);
      return 'removed from its host; its disks stay in the storage';
    },
  };
}
