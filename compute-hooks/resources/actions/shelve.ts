/** Server actions for shelving, offloading and unshelving. */
import Type from 'typebox';
import * as fields from '../../fields.ts';
import { parseFlavor } from '../../guests/flavor-spec.ts';
import { begin } from '../../operations.ts';
import { type Action, accepted, changeAction, lazyValidator, serverInState } from './action.ts';
import { reschedule } from './moves.ts';

export const shelveActions: Readonly<Record<string, Action>> = {
  shelve: changeAction('os-shelve:shelve', {
    action: 'shelve',
    kind: 'server.shelve',
    change: 'shelve',
    states: ['active', 'stopped', 'paused', 'suspended'],
  }),
  shelveOffload: changeAction('os-shelve:shelve_offload', {
    action: 'shelveOffload',
    kind: 'server.offload',
    change: 'shelve',
    states: ['shelved'],
  }),
  unshelve: {
    policy: 'os_compute_api:os-shelve:unshelve',
    argumentFrom: 77,
    check: lazyValidator(
      fields.nullable(
        fields.object({
          availability_zone: fields.optional(fields.text),
          host: Type.Optional(fields.text),
        }),
      ),
    ),
    run: async (core, request, row, argument: { availability_zone?: string; host?: string }) => {
      await core.changeOf(row.project_id, async (transaction) => {
        const now = await serverInState(transaction, row.id, 'unshelve', [
          'shelved',
          'shelved_offloaded',
        ]);
        const placed = await reschedule(core, transaction, now, {
          flavor: parseFlavor(now.flavor_json),
          zone: argument.availability_zone ?? null,
          ...(argument.host === undefined ? {} : { forcedHost: argument.host }),
        });
        await begin(core, transaction, request, {
          server: now,
          kind: 'server.unshelve',
          action: 'unshelve',
          workflow: 'server.change',
          input: { serverId: now.id, change: 'unshelve', input: placed },
        });
      });
      return accepted;
    },
  },
};
