/** What the control plane and its services are built from. */
import type { HostingMember } from '#hosts/members/member-hosts';
import type { ServiceSet } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { BaseAddress } from '#membership/ports';

export interface ControlPlaneParts {
  readonly folder: DataFolder;
  readonly baseAddress: BaseAddress;
  readonly salt: Buffer;
  /** See `FolderKeys`. */
  readonly handoverKey?: Buffer | undefined;
  readonly only: ServiceSet;
  /** True under `pileus up`, which installs packages and maintains `openrc` and `clouds.yaml`. */
  readonly preparesMachine: boolean;
  /** The PID reported for the cloud: the supervisor's, if there is one. */
  readonly pid: number;
  /** Where the API listens. Its port belongs to the data plane, which forwards the requests. */
  readonly apiSocket: string;
  /** Set on a cluster of members. */
  readonly member?: HostingMember | undefined;
}
