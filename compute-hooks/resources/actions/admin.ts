/** Server actions for locks, security groups and administration. */
import type { ExpressionBuilder } from 'kysely';
import Type from 'typebox';
import { callerOf, requirePolicy } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { conflicting } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { record } from '../../operations.ts';
import { changeServers, updateServers } from '../../server-rows.ts';
import type { ComputeTables, ServerRow } from '../../tables.ts';
import { type Action, accepted, lazyValidator } from './action.ts';

async function markError(core: ComputeCore, row: ServerRow): Promise<void> {
  const failed_at_us = core.clock.nowUs();
  const failure =
    'An administrator reset the server to ERROR. Hard reboot it, or reset its state to active.';
  const operation_kind = 'server.reboot-hard';
  await updateServers(core.db, idle(row), { failure, failed_at_us, operation_kind });
}

const idle =
  ({ id }: ServerRow) =>
  (row: ExpressionBuilder<ComputeTables, 'compute_server'>) => [
    row('id', '=', id),
    row('operation_id', 'is', null),
  ];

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
      if (row.locked_by === 'admin')
        requirePolicy(request, 'os_compute_api:os-lock-server:unlock:unlock_override');
      await core.change(async (transaction) => {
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
    run: async (core, _request, row, { state }: { state: 'active' | 'error' }) => {
      if (row.operation_id !== null)
        throw conflicting(
          'An operation is in progress on the server. Wait for it, or cancel it with pileus operation cancel.',
        );
      if (state === 'error') {
        await markError(core, row);
        return accepted;
      }
      const here = row.host === null ? 'off' : await core.host(row.host).hypervisor.power(row.id);
      const power = here === 'off' ? (row.power === 'suspended' ? 'suspended' : 'stopped') : here;
      if (row.made === 1)
        await core.change((transaction) =>
          changeServers(core, transaction, idle(row), { failure: null, failed_at_us: null, power }),
        );
      return accepted;
    },
  },
};
