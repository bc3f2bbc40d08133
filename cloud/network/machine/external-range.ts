/** Chooses and checks the address range of the network `public` on this machine. */
import * as os from 'node:os';
import { Failure, systemNet } from '#common';
import { firstFreeRange } from '../addresses/free-range.ts';
import { claimRange } from './range-claims.ts';

/** Two clouds with one range would answer for each other's floating IPs, so the second fails. */
export function refuseTakenRange(hostAddress: string | undefined, own: readonly string[]): void {
  if (hostAddress === undefined) return;
  const range = firstFreeRange(hostAddress, []);
  if (firstFreeRange(hostAddress, addressesOfMachine(own)) !== range) throw rangeTaken(range);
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

function addressesOfMachine(except: readonly string[] = []): string[] {
  return Object.entries(os.networkInterfaces()).flatMap(([device, addresses]) =>
    except.includes(device)
      ? []
      : (addresses ?? []).flatMap(({ cidr }) => (cidr === null ? [] : [cidr])),
  );
}

/** The first range from `preferred` on that no interface or other cloud on this machine uses. */
export async function chooseRange(
  preferred: string,
  claims: AsyncDisposableStack | undefined,
): Promise<string> {
  const taken = addressesOfMachine();
  for (;;) {
    const range = firstFreeRange(preferred, taken);
    if (claims === undefined || (await claimRange(systemNet, { range, kind: 'chosen' }, claims)))
      return range;
    taken.push(range);
  }
}
