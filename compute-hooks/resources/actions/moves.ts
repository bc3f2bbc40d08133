/** Server actions for resize, cold and live migration, and evacuation. */

import Type from 'typebox';
import { closedObject } from '#core/api';
import { findRow } from '#core/state';
import { flagOf, type Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { qemuDriver } from '../../drivers/capabilities.ts';
import { missing, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import {
  embedFlavor,
  type FlavorSpec,
  parseFlavor,
  quotaAmounts,
} from '../../guests/flavor-spec.ts';
import { refuseUnavailableProtections } from '../../guests/protections.ts';
import { requireCapability } from '../../hosts/driver-choice.ts';
import { isUp } from '../../hosts/host-views.ts';
import { destinationCheck } from '../../hosts/live-compatibility.ts';
import { recordMigration } from '../../moves.ts';
import { begin, type Initiator } from '../../operations.ts';
import { holdQuota } from '../../quotas.ts';
import { disksOf, findServer, serverInPath, serverMissing } from '../../rows.ts';
import { claim, claimOf, type RequestSpec, selectHost } from '../../scheduler.ts';
import { inTurn } from '../../server-queue.ts';
import { updateServers } from '../../server-rows.ts';
import { vmState } from '../../status.ts';
import type { ServerRow } from '../../tables.ts';
import { planRevert } from '../../workflows/changes/moves.ts';
import { requestedFlavor } from '../flavors.ts';
import { checkDisksFit } from '../servers/server-disks.ts';
import {
  type Action,
  accepted,
  changeAction,
  lazyValidator,
  refuseState,
  serverInState,
  startChange,
  withIdleServer,
} from './action.ts';
import { setAdminPassword } from './rebuild.ts';

const resizing = { action: 'resize', states: ['active', 'stopped'] } as const;
const migrating = { ...resizing, action: 'migrate' } as const;

interface Moving {
  readonly action: 'resize' | 'migrate';
  readonly flavor: FlavorSpec;
  /** A resize may stay on the same host; a migration may not. */
  readonly avoidHosts: readonly string[];
  readonly forcedHost?: string;
}

async function beginMove(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  server: ServerRow,
  moving: Moving,
) {
  const { host } = await reschedule(core, transaction, server, moving);
  const who = { scope: server.project_id, holder: server.id };
  await holdQuota(core, transaction, who, quotaAmounts(moving.flavor));
  const id = await begin(core, transaction, request, {
    server,
    kind: moving.action === 'resize' ? 'server.resize' : 'server.migrate',
    action: moving.action,
    workflow: 'server.change',
    input: {
      serverId: server.id,
      change: 'resize',
      input: {
        flavor: moving.flavor,
        host,
        before: {
          flavor: parseFlavor(server.flavor_json),
          host: server.host,
          power: server.power,
          snapshot: core.newId(),
        },
      },
    },
  });
  const kind = moving.action === 'resize' ? 'resize' : 'migration';
  await recordMigration(core, transaction, { id, kind, ...sidesOf(server, host, moving.flavor) });
}

const sidesOf = (server: ServerRow, host: string, flavor: FlavorSpec) => ({
  server_id: server.id,
  source_host: server.host ?? '',
  target_host: host,
  old_flavor: parseFlavor(server.flavor_json).id,
  new_flavor: flavor.id,
  project_id: server.project_id,
  user_id: server.user_id,
});

export async function reschedule(
  core: ComputeCore,
  transaction: Tx,
  row: ServerRow,
  moving: Pick<RequestSpec, 'flavor' | 'avoidHosts' | 'forcedHost' | 'check'> & {
    readonly zone?: string | null;
  },
): Promise<{ readonly host: string; readonly zone: string }> {
  await requireCapability(transaction, row, 'move');
  const group = await findRow(transaction, 'compute_group', { id: row.group_id ?? '' });
  const placed = await selectHost(core, transaction, {
    ...claimOf(row),
    flavor: moving.flavor,
    zone: moving.zone ?? null,
    group,
    check: moving.check,
    driver: row.driver ?? qemuDriver.name,
    needs:
      row.firmware === 'uefi' || (row.mode === 'rescued' && row.rescue_firmware === 'uefi')
        ? ['uefi']
        : [],
    hints: JSON.parse(row.hints_json) as Record<string, unknown>,
    imageProperties: JSON.parse(row.image_json) as Record<string, unknown>,
    ...(moving.avoidHosts === undefined ? {} : { avoidHosts: moving.avoidHosts }),
    ...(moving.forcedHost === undefined ? {} : { forcedHost: moving.forcedHost }),
  });
  if ('why' in placed) throw refused(placed.why);
  return placed;
}

const onResized = (change: 'confirm-resize' | 'revert-resize', action: string) =>
  ({ action, kind: `server.${change}`, change, states: ['resized'] }) as const;

const reverting = onResized('revert-resize', 'revertResize');

const revertResize: Action = {
  policy: 'os_compute_api:servers:revert_resize',
  run: async (core, request, row) => {
    await withIdleServer(core, request, row, reverting, async (transaction, server) => {
      const input = await planRevert(core, transaction, server);
      await startChange(core, transaction, request, server, { ...reverting, input });
    });
    return accepted;
  },
};

interface Resize {
  readonly flavorRef: string | number;
  readonly 'OS-DCF:diskConfig'?: 'AUTO' | 'MANUAL';
}

export const moveActions: Readonly<Record<string, Action>> = {
  resize: {
    policy: 'os_compute_api:servers:resize',
    check: lazyValidator(
      fields.object({
        flavorRef: Type.Union([Type.String({ minLength: 1, maxLength: 255 }), Type.Integer()]),
        'OS-DCF:diskConfig': Type.Optional(Type.Enum(['AUTO', 'MANUAL'])),
      }),
    ),
    run: async (core, request, row, argument: Resize) => {
      const flavor = embedFlavor(await requestedFlavor(core, request, String(argument.flavorRef)));
      refuseUnavailableProtections(flavor);
      const disk_config = argument['OS-DCF:diskConfig'];
      await withIdleServer(core, request, row, resizing, async (transaction, server) => {
        const old = parseFlavor(server.flavor_json);
        if (flavor.id === old.id) throw refused('When resizing, instances must change flavor!');
        checkDisksFit(await disksOf(transaction, server.id), old, flavor);
        const moving = { action: resizing.action, flavor, avoidHosts: [] };
        await beginMove(core, transaction, request, server, moving);
        if (disk_config !== undefined)
          await updateServers(transaction, (one) => one('id', '=', server.id), { disk_config });
      });
      return accepted;
    },
  },
  confirmResize: changeAction(
    'servers:confirm_resize',
    onResized('confirm-resize', 'confirmResize'),
    204,
  ),
  revertResize,
  migrate: {
    policy: 'os_compute_api:os-migrate-server:migrate',
    argumentFrom: 56,
    check: lazyValidator(fields.nullable(closedObject({ host: fields.optional(fields.text) }))),
    run: async (core, request, row, argument: { host?: string | null }) => {
      await withIdleServer(core, request, row, migrating, (transaction, server) =>
        beginMove(core, transaction, request, server, {
          action: migrating.action,
          flavor: parseFlavor(server.flavor_json),
          avoidHosts: server.host === null ? [] : [server.host],
          ...(argument.host ? { forcedHost: argument.host } : {}),
        }),
      );
      return accepted;
    },
  },
  'os-migrateLive': {
    policy: 'os_compute_api:os-migrate-server:migrate_live',
    check: lazyValidator(
      closedObject({
        host: fields.optional(fields.text),
        block_migration: Type.Optional(Type.Union([fields.flag, Type.Literal('auto')])),
        disk_over_commit: Type.Optional(fields.flag),
        force: Type.Optional(fields.flag),
      }),
    ),
    run: async (core, request, row, argument: LiveArgument) => {
      // Every host reaches the disks, so there is nothing to block-migrate.
      const block = argument.block_migration;
      if (block !== undefined && block !== 'auto' && flagOf(block, 'block_migration'))
        throw refused(
          `${row.host} is on shared storage: block migration can not be used with shared storage.`,
        );
      await inTurn(core, row.id, async () => {
        const server = await serverInPath(core, request);
        await beginLiveMigration(core, request, server, argument.host ?? undefined);
      });
      return accepted;
    },
  },
  evacuate: {
    policy: 'os_compute_api:os-evacuate',
    check: lazyValidator(
      Type.Object({
        host: Type.Optional(fields.text),
        onSharedStorage: Type.Optional(fields.flag),
        adminPass: Type.Optional(Type.String()),
        force: Type.Optional(fields.flag),
      }),
    ),
    run: async (core, request, row, argument: Evacuating) => {
      const { adminPass, onSharedStorage } = argument;
      // From 2.14, Nova detects shared storage itself.
      const sharesDisks = flagOf(onSharedStorage, 'onSharedStorage');
      if (request.minor < 14 && sharesDisks && adminPass !== undefined)
        throw refused("admin password can't be changed on existing disk");
      await refuseTarget(core, row, argument.host);
      await core.changeOf(row.project_id, async (transaction) => {
        const now = await findServer(transaction, row.id);
        if (now === undefined) throw serverMissing(row.id);
        await refuseAlive(core, transaction, now);
        refuseState(now, 'evacuate', ['active', 'stopped', 'error']);
        const { host } = await reschedule(core, transaction, now, {
          flavor: parseFlavor(now.flavor_json),
          avoidHosts: now.host === null ? [] : [now.host],
          ...(argument.host === undefined ? {} : { forcedHost: argument.host }),
        });
        await beginEvacuation(core, transaction, request, { server: now, host });
      });
      if (request.minor < 14 && sharesDisks) return { status: 200, body: { adminPass: null } };
      const password = setAdminPassword(core, row, argument);
      return { status: 200, body: request.minor < 14 ? { adminPass: password } : {} };
    },
  },
};

export async function beginEvacuation(
  core: ComputeCore,
  transaction: Tx,
  initiator: Initiator,
  evacuation: { readonly server: ServerRow; readonly host: string; readonly zone?: string },
): Promise<void> {
  const { server, ...target } = evacuation;
  const id = await begin(core, transaction, initiator, {
    server,
    kind: 'server.evacuate',
    action: 'evacuate',
    workflow: 'server.change',
    input: { serverId: server.id, change: 'evacuate', input: target },
    // Preempts any operation that was running on the lost host.
    takesOver: true,
  });
  const sides = sidesOf(server, target.host, parseFlavor(server.flavor_json));
  await recordMigration(core, transaction, { id, kind: 'evacuation', ...sides });
}

async function refuseTarget(
  core: ComputeCore,
  row: ServerRow,
  host: string | undefined,
): Promise<void> {
  if (host === undefined) return;
  const known = core.db.selectFrom('compute_host').select('id').where('name', '=', host);
  if ((await known.executeTakeFirst()) === undefined)
    throw missing(`Compute host ${host.slice(0, 255)} not found.`);
  if (host === row.host) throw refused("The target host can't be the same one.");
}

interface Evacuating {
  readonly host?: string;
  readonly adminPass?: string;
  readonly onSharedStorage?: unknown;
}

interface LiveArgument {
  readonly host?: string | null;
  readonly block_migration?: unknown;
}

/** Returns the destination host. */
export async function beginLiveMigration(
  core: ComputeCore,
  request: Initiator,
  row: ServerRow,
  forcedHost?: string,
): Promise<string> {
  // Other states are rejected below. If the state changes first, the destination still checks.
  const isIdle = row.operation_id === null && ['active', 'paused'].includes(vmState(row));
  const check = isIdle ? await destinationCheck(core, row) : undefined;
  return await core.changeOf(row.project_id, async (transaction) => {
    const now = await serverInState(transaction, row.id, 'os-migrateLive', ['active', 'paused']);
    if (forcedHost !== undefined && forcedHost === now.host)
      throw refused(`Unable to migrate instance (${now.id}) to current host (${now.host}).`);
    const flavor = parseFlavor(now.flavor_json);
    const { host } = await reschedule(core, transaction, now, {
      flavor,
      check,
      avoidHosts: now.host === null ? [] : [now.host],
      ...(forcedHost === undefined ? {} : { forcedHost }),
    });
    const id = await begin(core, transaction, request, {
      server: now,
      kind: 'server.live-migrate',
      action: 'live-migration',
      workflow: 'server.change',
      input: { serverId: now.id, change: 'live-migrate', input: { host, from: now.host } },
    });
    await recordMigration(core, transaction, {
      id,
      kind: 'live-migration',
      ...sidesOf(now, host, flavor),
    });
    await claimSource(core, transaction, now, id);
    return host;
  });
}

/** Moves a stopped server, without a confirmation step. Returns the destination host. */
export async function beginRelocation(
  core: ComputeCore,
  initiator: Initiator,
  row: ServerRow,
): Promise<string> {
  return await core.changeOf(row.project_id, async (transaction) => {
    const now = await serverInState(transaction, row.id, 'migrate', ['stopped', 'soft-delete']);
    const { host } = await reschedule(core, transaction, now, {
      flavor: parseFlavor(now.flavor_json),
      avoidHosts: now.host === null ? [] : [now.host],
    });
    await begin(core, transaction, initiator, {
      server: now,
      kind: 'server.relocate',
      action: 'migrate',
      workflow: 'server.change',
      input: { serverId: now.id, change: 'relocate', input: { host, from: now.host } },
    });
    return host;
  });
}

/** The migration holds the source's allocations until the server has left. */
async function claimSource(
  core: ComputeCore,
  transaction: Tx,
  server: ServerRow,
  migrationId: string,
): Promise<void> {
  const source = await findRow(transaction, 'compute_host', { name: server.host ?? '' }, ['id']);
  if (source === undefined) return;
  const allocation = { ...claimOf(server), type: 'MIGRATION', serverId: migrationId } as const;
  await claim(core, transaction, source.id, allocation);
}

async function refuseAlive(core: ComputeCore, transaction: Tx, row: ServerRow): Promise<void> {
  const host = await findRow(transaction, 'compute_host', { name: row.host ?? '' });
  if (host !== undefined && isUp(core, host))
    throw refused(`Compute service of ${row.host} is still in use.`);
}
