/** Shuts down the guests of this machine for `pileus down --all`. */
import type { Hypervisor } from '#compute-hooks';
import type { Handlers } from '../operator/call-table.ts';

/** Presses each guest's power button, and powers it off after `graceMs`. */
export async function stopGuests(hypervisor: Hypervisor, graceMs: number): Promise<void> {
  const running = (await hypervisor.list()).filter(({ power }) => power !== 'off');
  await Promise.all(running.map(({ id }) => hypervisor.stop(id, { graceMs })));
}

export const guestCalls = (hypervisors: readonly Hypervisor[]): Handlers<'stop-guests'> => ({
  'stop-guests': async ({ graceMs }) => {
    await Promise.all(hypervisors.map((hypervisor) => stopGuests(hypervisor, graceMs)));
    return {};
  },
});
