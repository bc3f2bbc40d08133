/** Power changes: start, stop, reboot, pause, suspend and soft deletion. */
import { guestSpec } from '../../guests/guest-spec.ts';
import { startGuest, stopGuest } from '../parts.ts';
import type { Change } from './change.ts';

export const powerChanges: Readonly<Record<string, Change>> = {
  start: {
    run: async (core, { server, signal }) => {
      await startGuest(core, server, signal);
      return { row: { power: 'running' } };
    },
  },
  stop: {
    run: async (core, { server }) => {
      await stopGuest(core, server);
      return { row: { power: 'stopped' } };
    },
  },
  reboot: {
    run: async (core, { server }) => {
      await core.host(server.host).hypervisor.askReboot(server.id);
      return { row: { power: 'running' } };
    },
  },
  /** A power cycle, which also recovers a server from ERROR. */
  'reboot-hard': {
    run: async (core, { server, signal }) => {
      const { hypervisor } = core.host(server.host);
      await hypervisor.stop(server.id, { graceMs: 0 });
      await startGuest(core, server, signal);
      return { row: { power: 'running' } };
    },
  },
  pause: {
    run: async (core, { server }) => {
      await core.host(server.host).hypervisor.pause(server.id);
      return { row: { power: 'paused' } };
    },
  },
  unpause: {
    run: async (core, { server }) => {
      await core.host(server.host).hypervisor.resume(server.id);
      return { row: { power: 'running' } };
    },
  },
  suspend: {
    run: async (core, { server, signal }) => {
      await core.host(server.host).hypervisor.suspend(server.id, signal);
      return { row: { power: 'suspended' } };
    },
  },
  resume: {
    run: async (core, { server, signal }) => {
      const spec = await guestSpec(core, server);
      await core.host(server.host).hypervisor.wake(spec, signal);
      return { row: { power: 'running' } };
    },
  },
  'soft-delete': {
    run: async (core, { server }) => {
      await stopGuest(core, server);
      const rests = server.mode === 'normal' && server.power === 'stopped';
      const before_json = JSON.stringify({
        ...JSON.parse(server.before_json),
        ...(rests && { rests }),
      });
      return { row: { mode: 'soft-deleted', power: 'stopped', before_json } };
    },
  },
  restore: {
    run: async (core, { server, signal }) => {
      const { rests = false } = JSON.parse(server.before_json) as { readonly rests?: boolean };
      if (!rests) await startGuest(core, server, signal);
      return { row: { mode: 'normal', power: rests ? 'stopped' : 'running', before_json: '{}' } };
    },
  },
};
