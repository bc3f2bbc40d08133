/** Finds a port base for `demo` and `up --port-base 0`. */
import { Failure, isFailure } from '#common/failure';
import { ensureFree, systemNet } from '#common/net';
import { claimName } from '#common/system/machine-claims';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { waitForKilledPlanes } from '#server/process/pid-files';

/** Below the ports that Linux gives to outgoing connections. */
const firstBase = 10_000;
const bases = 499;
const portsPerCloud = 20;

/**
 * A folder keeps its ports while they are free. A member always keeps its ports, since the other
 * members know them.
 */
export async function freePortBaseOf(folder: DataFolder, host?: string): Promise<number> {
  await waitForKilledPlanes(folder);
  const { findCluster } = await import('#membership/folder/cluster-file');
  const cluster = findCluster(folder);
  if (cluster === undefined) return await findPortBase(host);
  const address = host ?? cluster.host;
  const stays = findMemberId(folder) !== undefined || (await reserve(address, cluster.portBase));
  return stays ? cluster.portBase : await findPortBase(address);
}

/** The search begins at the process ID, so that few ports are probed when many clouds run. */
export async function findPortBase(host = '127.0.0.1'): Promise<number> {
  for (let tried = 0; tried < bases; tried++) {
    const base = firstBase + ((process.pid + tried) % bases) * portsPerCloud;
    if (await reserve(host, base)) return base;
  }
  const message = `No ${portsPerCloud} consecutive ports of ${host} are free; specify the first port with --port-base`;
  throw new Failure('busy', 'no-free-ports', message);
}

/** Seconds pass before the cloud listens, so the base stays claimed until this process ends. */
async function reserve(host: string, base: number): Promise<boolean> {
  const claim = await claimName(systemNet, `ports/${base}/${host}`);
  if (claim === undefined) return false;
  if (await areFree(host, base)) return true;
  await claim[Symbol.asyncDispose]();
  return false;
}

async function areFree(host: string, base: number): Promise<boolean> {
  try {
    for (let port = base; port < base + portsPerCloud; port++)
      await ensureFree(systemNet, { host, port });
    return true;
  } catch (error) {
    if (isFailure(error) && error.code === 'address-in-use') return false;
    throw error;
  }
}
