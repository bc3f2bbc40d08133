/** `cloudVolumes` over a gateway in memory, without iSCSI and the control plane. */
import type { VolumesOfGateway } from '#block-gateway';
import { seededRandom } from '#common';
import { partial } from '#common/testing/partial';
import { cloudVolumes } from '../cloud-volumes.ts';

export const salt = Buffer.alloc(24);
const none = async (_name: string): Promise<object[]> => [];

export function adapterOf(
  { volumes }: { readonly volumes: VolumesOfGateway },
  { call = none, restoreIscsi = async () => {} } = {},
) {
  const keys = { get: async () => Buffer.alloc(32, 1), hasFile: () => false };
  const gateway = { volumes, keys, iscsiAttachments: async () => [], restoreIscsi };
  const masterKeys = { chain: () => [salt] };
  const plane = { gateway, cluster: volumes.options, masterKeys, control: { call } };
  return cloudVolumes(partial(plane), { random: seededRandom(1) });
}
