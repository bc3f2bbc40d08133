/** The ports of this machine that guests may reach. */
import { movedAddressOf } from '#membership/ports';
import type { Settings } from '../settings.ts';

/** The services that `api` stands for in the setting. */
const publicServices = ['swift', 's3', 'identity'] as const;

export function guestPortsOf(
  { network, api }: Settings,
  portBase: number,
): readonly number[] | 'all' {
  const setting = network.guestPorts;
  const apiPorts = publicServices.map(
    (one) => movedAddressOf({ host: '', portBase }, one, api).port,
  );
  return setting === 'all'
    ? setting
    : setting.flatMap((part) => (part === 'api' ? apiPorts : part));
}
