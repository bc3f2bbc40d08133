/** Claims for several nodes. Each is a share, which the nodes mount over NFS. */
import { hash } from 'node:crypto';
import Type from 'typebox';
import { Failure, isFailure } from '#common/failure';
import { parseNetwork } from '#common/input/networks';
import { isShareName } from '#common/share-plan';
import { gib, ifFound, isId, type VolumeApi } from '#common/volume-client/volume-api';
import { badRequest, type CapacityRange } from '../protocol/requests.ts';
import { type ClassParameters, fits, sizeGibFor } from './parameters.ts';

const text = Type.String();
const shareSchema = Type.Object({
  id: text,
  name: text,
  size: Type.Number(),
  status: text,
  problem: Type.Union([text, Type.Null()]),
  nfs: Type.Union([
    Type.Null(),
    Type.Object({ host: text, port: Type.Number(), networks: Type.Array(text) }),
  ]),
});

export async function findShare(api: VolumeApi, id: string) {
  if (!isId(id)) return undefined;
  return await ifFound((await api.session()).get(`volumev3/shares/${id}`, 'share', shareSchema));
}

export async function createShare(
  api: VolumeApi,
  claim: { readonly name: string; readonly capacityRange: CapacityRange | null },
  { networks: typed, limits, type, isEncrypted, snapshots }: ClassParameters,
) {
  if (typed === undefined)
    throw badRequest(
      'A volume for several nodes is served over NFS. Give the StorageClass the parameter networks, with the addresses of the nodes, such as "192.168.1.0/24"',
    );
  if (Object.keys(limits).length > 0)
    throw badRequest('A volume for several nodes takes its limits from its type. Remove them');
  const networks = [...new Set(typed.split(',').map(parseNetwork))];
  const name = isShareName(claim.name)
    ? claim.name
    : `csi-${hash('sha256', claim.name).slice(0, 32)}`;
  const find = async () => {
    const all = await (await api.session()).list('volumev3/shares', 'shares', shareSchema);
    return all.find((one) => one.name === name);
  };
  if ((await find()) === undefined) {
    const size = sizeGibFor(claim.capacityRange, 1);
    const share = { name, size, networks, smb: false, volume_type: type, encrypted: isEncrypted };
    await api.send('POST', 'shares', { share: { ...share, snapshots } }).catch(async (error) => {
      // The request of a driver that was killed has arrived late.
      if (!isFailure(error, 'conflict') || (await find()) === undefined) throw error;
    });
  }
  const share = await find();
  if (
    !share ||
    !fits(share.size, claim.capacityRange) ||
    `${share.nfs?.networks}` !== `${networks}`
  ) {
    const message = `The share ${name} has another size or other networks. Choose another name`;
    throw new Failure('conflict', 'already-exists', message);
  }
  if (snapshots !== undefined) await api.setSchedule(share.id, snapshots);
  return { volume: { volumeId: share.id, capacityBytes: share.size * gib } };
}

/** What a node needs to mount it. Any number of nodes may, so nothing is recorded. */
export async function publishShare(api: VolumeApi, id: string) {
  const share = await findShare(api, id);
  if (share === undefined) return undefined;
  const { name, status, problem, nfs } = share;
  if (nfs === null) {
    const message = `The share ${name} admits no node. Run: pileus share set ${name} --nfs NETWORK`;
    throw new Failure('conflict', 'not-published', message);
  }
  if (status !== 'available')
    throw new Failure(
      'busy',
      'operation-running',
      `The share ${name} is ${status}: ${problem ?? 'try again'}`,
    );
  // A cloud that listens on all interfaces and has no public name gives the loopback address.
  const { hostname } = new URL((await api.session()).credentials.identityUrl);
  const host = nfs.host === '127.0.0.1' ? hostname.replace(/^\[|\]$/g, '') : nfs.host;
  return { publishContext: { share: name, host, port: String(nfs.port) } };
}
