/** Server power actions: start, stop, reboot, pause and suspend. */

import Type from 'typebox';
import * as fields from '../../fields.ts';
import { requireCapability } from '../../hosts/driver-choice.ts';
import { record } from '../../operations.ts';
import { serverInPath } from '../../rows.ts';
import type { ServerKind } from '../../status.ts';
import { beginDelete, refuseLocked } from '../servers/servers.ts';
import {
  type Action,
  accepted,
  beginChange,
  changeAction,
  lazyValidator,
  refuseState,
} from './action.ts';
import { restoreAction } from './restore.ts';

const simple = (policy: string, change: string, states: readonly string[]): Action =>
  changeAction(policy, { action: change, kind: `server.${change}` as ServerKind, change, states });

export const powerActions: Readonly<Record<string, Action>> = {
  'os-start': simple('servers:start', 'start', ['stopped']),
  'os-stop': simple('servers:stop', 'stop', ['active', 'error']),
  pause: simple('os-pause-server:pause', 'pause', ['active']),
  unpause: simple('os-pause-server:unpause', 'unpause', ['paused']),
  suspend: simple('os-suspend-server:suspend', 'suspend', ['active']),
  resume: simple('os-suspend-server:resume', 'resume', ['suspended']),
  restore: restoreAction,
  reboot: {
    policy: 'os_compute_api:servers:reboot',
    check: lazyValidator(
      fields.object({ type: Type.Enum(['HARD', 'Hard', 'hard', 'SOFT', 'Soft', 'soft']) }),
    ),
    run: async (core, request, row, argument: { type: string }) => {
      const hard = argument.type.toUpperCase() === 'HARD';
      await beginChange(core, request, row, {
        action: 'reboot',
        kind: hard ? 'server.reboot-hard' : 'server.reboot',
        change: hard ? 'reboot-hard' : 'reboot',
        states: hard ? ['active', 'stopped', 'paused', 'suspended', 'error'] : ['active'],
      });
      return accepted;
    },
  },
  forceDelete: {
    policy: 'os_compute_api:os-deferred-delete:force',
    run: async (core, request) => {
      await core.change(async (transaction) => {
        const server = await serverInPath(core, request, transaction);
        refuseLocked(request, server);
        await beginDelete(core, transaction, request, server);
      });
      return accepted;
    },
  },
  trigger_crash_dump: {
    policy: 'os_compute_api:servers:trigger_crash_dump',
    from: 17,
    run: async (core, request, row) => {
      refuseState(row, 'trigger_crash_dump', ['active', 'paused', 'rescued', 'resized', 'error']);
      await requireCapability(core.db, row, 'crashDump');
      await core.host(row.host).hypervisor.interrupt(row.id);
      await core.change((transaction) =>
        record(core, transaction, request, row, 'trigger_crash_dump'),
      );
      return accepted;
    },
  },
};
