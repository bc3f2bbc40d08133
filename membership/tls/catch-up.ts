/** The files with which a machine that missed a rotation of the CA comes back, with its data. */
import { Failure } from '#common';
import { issueCertificate } from '#wire';
import type { ClusterMap } from '../cluster-map.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { clusterTrust } from './ca-rotation.ts';
import type { SigningContext } from './certificates.ts';
import { catchUpFile, encodeRotation, findRotation } from './rotation-file.ts';

/** By their names in the machine's `secrets` folder. */
export async function catchUpFiles(
  name: string,
  {
    folder,
    map,
  }: { readonly folder: DataFolder; readonly map: Pick<ClusterMap, 'nodes' | 'members'> },
  context: SigningContext,
): Promise<Record<string, string>> {
  const rotation = findRotation(folder);
  if (rotation === undefined) {
    const message = `The cluster's CA was never replaced, so ${name} needs no files. Start it`;
    throw new Failure('conflict', 'bad-certificate', message);
  }
  const { authorities, authority } = await clusterTrust(folder, context);
  if (map.members?.some((one) => one.name === name)) {
    // One step before `done`, so that the cluster record supersedes it.
    const phase = rotation.phase === 'done' ? 'drop' : rotation.phase;
    return { [catchUpFile]: encodeRotation({ ...rotation, phase, authorities }) };
  }
  const node = map.nodes.find((one) => one.name === name);
  if (node?.fingerprint === undefined) {
    const message = `There is no member or storage node ${name}. For a compute host, run \`pileus host add\` again`;
    throw new Failure('missing', 'no-such-node', message);
  }
  const { clock, random } = context;
  const subject = { name, hosts: [node.host], fingerprint: node.fingerprint };
  const own = await issueCertificate({ ...subject, authority: authorities[0], clock, random });
  return { 'authority.pem': authority, [`${name}.pem`]: own.certificate, [`${name}.key`]: own.key };
}
