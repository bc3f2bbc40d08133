/** Clouds that need neither root nor a system package, and start no more than a test uses. */
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import { TestCloud } from './cloud.ts';

type Sections = Readonly<Record<string, object>>;

/** The given settings on top of those for a cloud without QEMU, OVN and the guest image. */
export const simulated = ({ image, compute, network, ...others }: Sections = {}): Sections => ({
  ...others,
  image: { guest: false, ...image },
  compute: { hypervisor: 'fake', ...compute },
  network: { backend: 'none', ...network },
});

/** For test machines: also a small ring, and the cheapest password hash. */
export const lightCloud = simulated({
  cloud: { partPower: 6 },
  identity: { passwordCostLog2: 10 },
});

/** All services. */
export const startSimulated = (name: string, settings?: Sections): Promise<TestCloud> =>
  TestCloud.start(name, JSON.stringify(simulated(settings)));

/** Objects, volumes, keys and identity, without a control plane process. */
export const startStorage = (name: string, settings?: Sections): Promise<TestCloud> =>
  TestCloud.start(name, JSON.stringify(simulated(settings)), ['--only', 'storage']);

/** What `pileus status --json` prints, without starting a process. */
export const cloudStatus = ({ data }: { readonly data: string }): Promise<CloudStatus> =>
  call(dataFolder(data), 'status');
