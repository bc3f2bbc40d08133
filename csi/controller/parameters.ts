/** The parameters of a StorageClass, and the size of a claim. */

import { Failure } from '#common/failure';
import { parseRate } from '#common/input/quantities';
import { lenient } from '#common/setting-parsers';
import { gib } from '#common/volume-client/volume-api';
import { badRequest, type CapacityRange, type Pairs } from '../protocol/requests.ts';

export interface ClassParameters {
  readonly type: string | undefined;
  readonly snapshots: string | undefined;
  /**
   * The networks of the nodes, with commas between them. Only a volume for several nodes uses them.
   */
  readonly networks: string | undefined;
  readonly isEncrypted: boolean;
  /** The scheduler hints for the limits. */
  readonly limits: Pairs;
  /** Names the claim. */
  readonly description: string | undefined;
}

const names = ['type', 'snapshots', 'encrypted', 'iops', 'bytesPerSecond', 'networks'];
/** Kubernetes adds the parameters with this prefix. */
const ownPrefix = 'csi.storage.k8s.io/';

/** The parameters that the user wrote. */
export const givenIn = (parameters: Pairs): [string, string][] =>
  Object.entries(parameters).filter(([name]) => !name.startsWith(ownPrefix));

export function parseParameters(parameters: Pairs): ClassParameters {
  const [unknown] = givenIn(parameters).find(([name]) => !names.includes(name)) ?? [];
  if (unknown !== undefined)
    throw badRequest(
      `The StorageClass has the unknown parameter ${unknown}. Use ${names.join(', ')}`,
    );
  const { type, snapshots, encrypted = 'false', iops, bytesPerSecond } = parameters;
  if (encrypted !== 'true' && encrypted !== 'false')
    throw badRequest(`The parameter encrypted is '${encrypted}'. Give "true" or "false"`);
  const [namespace, claim] = ['namespace', 'name'].map((of) => parameters[`${ownPrefix}pvc/${of}`]);
  return {
    type,
    snapshots,
    networks: parameters.networks,
    isEncrypted: encrypted === 'true',
    limits: {
      ...(iops !== undefined && { 'pileus:iops': limitOf('iops', iops, '3000') }),
      ...(bytesPerSecond !== undefined && {
        'pileus:bytes-per-second': limitOf('bytesPerSecond', bytesPerSecond, '100MiB'),
      }),
    },
    description: claim && `Claim ${namespace}/${claim}`.slice(0, 255),
  };
}

function limitOf(name: string, text: string, example: string): string {
  let cause = `Give a limit such as "${example}"`;
  const limit =
    name === 'iops'
      ? /^\d+$/.test(text) && Number(text)
      : lenient(parseRate)(text, (why) => {
          cause = `Correct it: ${why}`;
        });
  if (limit && limit < 1e15) return String(limit);
  throw badRequest(`The parameter ${name} is '${text}'. ${cause}`);
}

export const fits = (sizeGib: number, range: CapacityRange | null): boolean =>
  sizeGib * gib >= (range?.requiredBytes ?? 0) && sizeGib * gib <= (range?.limitBytes || Infinity);

/** Volumes have whole GiB. */
export function sizeGibFor(range: CapacityRange | null, leastGib: number): number {
  const sizeGib = Math.max(leastGib, Math.ceil((range?.requiredBytes ?? 0) / gib));
  if (fits(sizeGib, range)) return sizeGib;
  const message = `The volume would have ${sizeGib} GiB, which exceeds the limit of ${range?.limitBytes} bytes. Raise or omit the limit`;
  throw new Failure('invalid', 'out-of-range', message);
}
