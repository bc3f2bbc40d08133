/** The ports of this machine that guests may reach. */
import { portOf } from '#membership/ports';

/** The services that `api` stands for in the setting. */
const publicServices = ['swift', 's3', 'identity'] as const;

export function guestPortsOf(setting: string, portBase: number): readonly number[] | 'all' {
  if (setting === 'all') return setting;
  return setting
    .split(',')
    .filter((part) => part !== '')
    .flatMap((part) =>
      part === 'api' ? publicServices.map((service) => portOf(portBase, service)) : Number(part),
    );
}
