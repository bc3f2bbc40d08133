/** Servers against the store and the hosts, after a restore of the database. */
import {
  type Difference,
  type Differences,
  inPages,
  orUnchecked,
  unlessMissing,
} from '#cloud/operations';
import { Failure, isFailure, messageOf } from '#common';
import type { ComputeCore, Tx } from '../core.ts';
import { parseFlavor } from '../guests/flavor-facts.ts';
import { holdAgain } from '../quotas.ts';
import { beginDelete } from '../resources/servers/servers.ts';
import { attachmentOf, disksOf, findServer } from '../rows.ts';
import { claim } from '../scheduler.ts';
import { changeServers } from '../server-rows.ts';
import { isBroken } from '../status.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { quotaHoldersOf } from '../workflows/changes/retire.ts';

export interface ServerComparison {
  /** Fails `missing`. */
  getVolume(id: string): Promise<{ readonly state: string }>;
  /** Whether the volume service has this attachment. */
  hasAttachment(id: string): Promise<boolean>;
  /** The volume of a project that has this attachment in the store. */
  findAttached(projectId: string, attachmentId: string): Promise<string | undefined>;
}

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
        guests.set(id, [...(guests.get(id) ?? []), { id, power, host: name }]);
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
    const found = compareServer(core, comparison, { server, guests: own, wasInBin });
    yield* orUnchecked({ ...aboutServer(server), atRisk: wasInBin }, found);
  }
  for (const guest of [...guests.values()].flat()) yield unknownGuest(core, guest);
}

/** Whether a volume of the store is a disk of a server. */
export async function isServerDisk(core: ComputeCore, volumeId: string): Promise<boolean> {
  const disk = await core.db
    .selectFrom('compute_disk')
    .select('id')
    .where('volume_id', '=', volumeId)
    .where('kind', '<>', 'volume')
    .executeTakeFirst();
  return disk !== undefined;
}

const aboutServer = ({ id, project_id }: ServerRow) => ({
  resource: 'server',
  id,
  projectId: project_id,
});

interface Found {
  readonly server: ServerRow;
  readonly guests: readonly Guest[];
  readonly wasInBin: boolean;
}

async function* compareServer(
  core: ComputeCore,
  comparison: ServerComparison,
  found: Found,
): Differences {
  const { server, guests, wasInBin } = found;
  const about = (detail: string) => ({
    ...aboutServer(server),
    detail: `${JSON.stringify(server.name)} ${detail}`,
  });
  const remove = () => deleteServer(core, server);
  const running = guests.filter(({ power }) => power !== 'off');
  const lostDisks: DiskRow[] = [];
  const disks = server.made === 1 ? await disksOf(core.db, server.id) : [];
  for (const disk of disks) {
    const change = await diskChange(core, comparison, server, disk);
    if (change === 'lost') lostDisks.push(disk);
    else if (change !== undefined)
      yield { ...about(change.detail), kind: 'changed', repair: change.repair };
  }
  if (lostDisks.length > 0) {
    const isGone =
      running.length === 0 && (await disksOf(core.db, server.id)).length === lostDisks.length;
    const what = `has lost its disk ${lostDisks.map(({ device }) => device).join(', ')}`;
    const failed = {
      operation_kind: 'server.create',
      failure: `The server ${what}.`,
      failed_at_us: core.clock.nowUs(),
    };
    yield {
      ...about(what),
      ...{ kind: isGone ? 'missing' : 'changed', atRisk: wasInBin && !isGone, delete: remove },
      repair: isBroken(server)
        ? undefined
        : () => amend(core, server, failed).then(() => 'its status is now ERROR'),
    };
  }
  const guest = running.find(({ host }) => host === server.host) ?? running[0];
  if (wasInBin && lostDisks.length < Math.max(disks.length, 1))
    yield {
      ...about('was in the bin at the time of the backup, and may have been restored since'),
      ...{ kind: 'pending', atRisk: true, delete: remove },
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
      ...{ kind: 'changed', atRisk: guest.host !== server.host },
      repair: () =>
        follow(core, server, guest).then(() => `it is now ${guest.power} on host ${guest.host}`),
    };
  for (const other of running) if (other !== guest) yield unknownGuest(core, other);
}

type DiskChange = 'lost' | { readonly detail: string; repair(): Promise<string> } | undefined;

async function diskChange(
  core: ComputeCore,
  comparison: ServerComparison,
  server: ServerRow,
  disk: DiskRow,
): Promise<DiskChange> {
  const exists = (await unlessMissing(comparison.getVolume(disk.volume_id)))?.state === 'ready';
  if (disk.kind === 'volume' || disk.kind === 'rescue') {
    // A retired server has given up its attachments.
    const needsNone = disk.kind === 'rescue' || server.retired_until_us !== null;
    if (exists && (needsNone || (await comparison.hasAttachment(attachmentOf(disk)))))
      return undefined;
    if (disk.kind === 'volume' && disk.boot_index === 0) return 'lost';
    // With the row, deleting the server could delete a volume that is used elsewhere by now.
    const repair = () =>
      whileIdle(core, server, async (transaction) => {
        await transaction.deleteFrom('compute_disk').where('id', '=', disk.id).execute();
        if (disk.kind === 'rescue')
          await changeServers(
            core,
            transaction,
            (row) => [row.and({ id: server.id, mode: 'rescued' })],
            { mode: 'normal' },
          );
      }).then(() => 'the volume is no longer listed on the server');
    return { detail: `no longer has volume ${disk.volume_id}`, repair };
  }
  if (exists) return undefined;
  // A rebuild makes a new volume and attaches it under the id of the disk.
  const volumeId = await comparison.findAttached(server.project_id, disk.id);
  if (volumeId === undefined) return 'lost';
  const repair = () =>
    whileIdle(core, server, async (transaction) => {
      await transaction
        .updateTable('compute_disk')
        .set({ volume_id: volumeId })
        .where('id', '=', disk.id)
        .execute();
    }).then(() => `its disk ${disk.device} is now volume ${volumeId}`);
  return { detail: 'was rebuilt', repair };
}

const dayUs = 86_400_000_000;

async function leaveBin(
  core: ComputeCore,
  server: ServerRow,
  guest: Guest | undefined,
): Promise<string> {
  if (server.retired_until_us !== null && guest === undefined) {
    // It has neither host nor quota, and only a restore by its owner finds it both.
    const nowUs = core.clock.nowUs();
    await amend(core, server, { retired_until_us: nowUs + dayUs, updated_at_us: nowUs });
    return `it stays in the bin for another day: openstack server restore ${server.id}`;
  }
  await follow(core, server, guest);
  return 'taken out of the bin';
}

/** Makes the row say where the guest is, and whether it runs. */
function follow(core: ComputeCore, server: ServerRow, guest: Guest | undefined): Promise<void> {
  const mode = ['shelved', 'offloaded', 'soft-deleted'].includes(server.mode)
    ? 'normal'
    : server.mode;
  const place =
    guest === undefined
      ? {}
      : { host: guest.host, power: guest.power === 'off' ? 'stopped' : guest.power };
  return whileIdle(core, server, async (transaction) => {
    await changeServers(core, transaction, (row) => [row('id', '=', server.id)], {
      mode,
      ...place,
      retired_until_us: null,
      updated_at_us: core.clock.nowUs(),
    });
    if (server.retired_until_us !== null)
      for (const holder of await quotaHoldersOf(transaction, server.id))
        await holdAgain(core, transaction, holder);
    if (guest === undefined || guest.host === server.host) return;
    const host = await transaction
      .selectFrom('compute_host')
      .select('id')
      .where('name', '=', guest.host)
      .executeTakeFirstOrThrow();
    const { id: serverId, project_id: projectId, user_id: userId } = server;
    await claim(core, transaction, host.id, {
      serverId,
      projectId,
      userId,
      flavor: parseFlavor(server.flavor_json),
    });
  });
}

const amend = (core: ComputeCore, server: ServerRow, set: Partial<ServerRow>): Promise<void> =>
  whileIdle(core, server, async (transaction) => {
    await changeServers(core, transaction, (row) => [row('id', '=', server.id)], set);
  });

async function deleteServer(core: ComputeCore, server: ServerRow): Promise<string> {
  const asker = {
    caller: { userId: server.user_id, projectId: server.project_id },
    requestId: `req-${core.newId()}`,
  };
  await whileIdle(core, server, (transaction) => beginDelete(core, transaction, asker, server));
  return 'it is being deleted, with its remaining disks';
}

/** Refused when the server has had another operation since it was compared. */
function whileIdle(
  core: ComputeCore,
  server: ServerRow,
  work: (transaction: Tx) => Promise<void>,
): Promise<void> {
  return core.change(async (transaction) => {
    const now = await findServer(transaction, server.id);
    if (now?.operation_id !== null || now.updated_at_us !== server.updated_at_us)
      throw new Failure(
        'conflict',
        'server-busy',
        `Server ${server.id} is being changed: try again`,
      );
    await work(transaction);
  });
}

function unknownGuest(core: ComputeCore, { id, host, power }: Guest): Difference {
  return {
    ...{ resource: 'guest', id, kind: 'unknown', atRisk: true },
    detail: `is ${power} on host ${host}, where the database has no such server`,
    delete: async () => {
      await core.host(host).hypervisor.remove(id);
      return 'removed from its host; its disks stay in the store';
    },
  };
}
