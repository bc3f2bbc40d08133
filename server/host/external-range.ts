/** A machine's part in the network `public`: whether its range is free, and which of its ports guests may reach. */
import * as os from 'node:os';
import { firstFreeRange } from '#cloud/network/member';
import { Failure } from '#common';
import { portOf } from '#membership/ports';

/** What the cloud serves to everybody who has credentials: `api` in the setting. */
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

/** Two clouds with one range would answer for each other's floating addresses: the second is told, and carries no networks. */
export function refuseTakenRange(leg: string | undefined, own: readonly string[]): void {
  if (leg === undefined) return;
  const range = firstFreeRange(leg, []);
  if (firstFreeRange(leg, addressesOfMachine(own)) !== range) throw rangeTaken(range);
}

export const rangeTaken = (range: string): Failure =>
  new Failure(
    'conflict',
    'external-range-taken',
    `The range ${range} of the network \`public\` is already in use on this machine, possibly by another cloud`,
    {
      facts: {
        advice:
          'stop the other cloud, or replace the subnet of `public` with another range (network.externalRange sets it at the first start)',
      },
    },
  );

export function addressesOfMachine(except: readonly string[] = []): string[] {
  return Object.entries(os.networkInterfaces()).flatMap(([device, addresses]) =>
    except.includes(device)
      ? []
      : (addresses ?? []).flatMap(({ cidr }) => (cidr === null ? [] : [cidr])),
  );
}
