/** The hypervisor of this machine. */
import { systemClock, systemNet } from '#common';
import { distribution, findProgram } from '#common/system/distribution';
import { FakeHypervisor, type Hypervisor, loadQemu } from '#compute-hooks/member';
import type { Settings } from '../../settings.ts';
import type { RoleContext } from '../context.ts';

export async function openHypervisor(
  folder: string,
  context: Pick<RoleContext, 'settings' | 'log'>,
): Promise<Hypervisor> {
  const { hypervisor, accelerator, consoleLogMib } = context.settings.compute;
  if (hypervisor === 'fake') return new FakeHypervisor({ clock: systemClock });
  const { Qemu } = await loadQemu();
  return new Qemu({
    folder,
    accelerator,
    cpu: context.settings.compute,
    program: context.settings.compute.qemuProgram,
    consoleBytesMax: consoleLogMib * 2 ** 20,
    net: systemNet,
    clock: systemClock,
    log: context.log.child({ room: 'qemu' }),
  });
}

export const isQemuMissing = ({ compute }: Pick<Settings, 'compute'>): boolean =>
  compute.hypervisor === 'qemu' &&
  findProgram(compute.qemuProgram || distribution.qemu, process.env.PATH) === undefined;
