/** Server actions for locks, security groups and administration. */
import Type from 'typebox';
import { callerOf, type Request, requirePolicy } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { conflicting } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { busy, record } from '../../operations.ts';
import { serverInPath } from '../../rows.ts';
import { changeServers, updateServers } from '../../server-rows.ts';
import type { ServerRow } from '../../tables.ts';
import { type Action, accepted, lazyValidator } from './action.ts';

async function resetState(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  state: 'active' | 'error',
): Promise<void> {
  const change = state === 'error' ? errorColumns(core) : await activeColumns(core, row);
  await core.change(async (transaction) => {
    const server = await serverInPath(core, request, transaction);
    // An operation that has run since may have changed the guest's power state.
    const isStale = state === 'active' && (server.power !== row.power || server.host !== row.host);
    if (server.operation_id !== null || isStale) throw inProgress();
    if (state === 'error' || server.made === 1)
      await changeServers(core, transaction, (one) => one('id', '=', server.id), change);
  });
}

const inProgress = () =>
  conflicting(
    'An operation is in progress on the server. Wait for it, or cancel it with pileus operation cancel.',
  );

const errorColumns = ({ clock }: ComputeCore): Partial<ServerRow> => ({
  failure:
    'An administrator reset the server to ERROR. Hard reboot it, or reset its state to active.',
  failed_at_us: clock.nowUs(),
  operation_kind: 'server.reboot-hard',
});

async function activeColumns(core: ComputeCore, row: ServerRow): Promise<Partial<ServerRow>> {
  const here = row.host === null ? 'off' : await core.host(row.host).hypervisor.power(row.id);
  const power = here === 'off' ? (row.power === 'suspended' ? 'suspended' : 'stopped') : here;
  return { failure: null, failed_at_us: null, power };
}

export const adminActions: Readonly<Record<string, Action>> = {
  lock: {
    policy: 'os_compute_api:os-lock-server:lock',
    argumentFrom: 73,
    whileLocked: true,
    check: lazyValidator(
      fields.nullable(
        fields.object({
          locked_reason: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
        }),
      ),
    ),
    run: async (core, request, row, argument: { locked_reason?: string }) => {
      const locked_reason = request.minor >= 73 ? (argument.locked_reason ?? null) : null;
      const locked_by = callerOf(request).userId === row.user_id ? 'owner' : 'admin';
      await core.change(async (transaction) => {
        const now = await serverInPath(core, request, transaction);
        // The lock would promise a protection that comes too late.
        if (now.operation_id !== null && now.operation_kind === 'server.delete')
          throw busy(now, 'lock');
        // As in Nova, the owner does not take over another's lock, and so cannot remove it.
        if (now.locked_by === 'admin' && locked_by === 'owner') return;
        const locked = { locked_by, locked_reason };
        await updateServers(transaction, (server) => server('id', '=', row.id), locked);
        await record(core, transaction, request, row, 'lock');
      });
      return accepted;
    },
  },
  unlock: {
    policy: 'os_compute_api:os-lock-server:unlock',
    whileLocked: true,
    run: async (core, request, row) => {
      await core.change(async (transaction) => {
        if ((await serverInPath(core, request, transaction)).locked_by === 'admin')
          requirePolicy(request, 'os_compute_api:os-lock-server:unlock:unlock_override');
        const unlocked = { locked_by: null, locked_reason: null };
        await updateServers(transaction, (server) => server('id', '=', row.id), unlocked);
        await record(core, transaction, request, row, 'unlock');
      });
      return accepted;
    },
  },
  /** Status is derived: `active` rechecks the guest and clears the fault; `error` records one. */
  'os-resetState': {
    policy: 'os_compute_api:os-admin-actions:reset_state',
    whileLocked: true,
    check: lazyValidator(fields.object({ state: Type.Enum(['active', 'error']) })),
    run: async (core, request, row, { state }: { state: 'active' | 'error' }) => {
      if (row.operation_id !== null) throw inProgress();
      await resetState(core, request, row, state);
      return accepted;
    },
  },
};
