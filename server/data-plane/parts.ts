/** The inputs of `openDataPlane`. */

import type { MachineRecord } from '#membership/disks/machine-record';
import type { OwnDevices } from '#membership/disks/own-devices';
import type { ServiceSet } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { FolderKeys } from '#membership/keys/folder-keys';
import type { MemberSlot } from '#membership/members/member-slot';
import type { Membership } from '#membership/membership';
import type { BaseAddress } from '#membership/ports';
import type { OwnCertificates } from '#membership/tls/own-certificates';
import type { PublicTls } from '#membership/tls/public-tls';
import type { RollbackGuard } from '#membership/witness/rollback-guard';
import type { DeviceService, TlsIdentity } from '#wire';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { Supervisor } from '../process/supervisor.ts';

export interface DataPlaneParts {
  readonly folder: DataFolder;
  readonly baseAddress: BaseAddress;
  readonly only: ServiceSet;
  readonly membership: Membership;
  readonly guard: RollbackGuard;
  /** The calls wait for the control plane, or fail `busy`, while the control plane is starting. */
  readonly control: ControlPlane;
  /** Opens one more device of this process. An API node has no devices. */
  readonly openDevice?: (id: number) => Promise<DeviceService>;
  readonly ownDevices?: OwnDevices;
  /** The secret that placement hashes are salted with. */
  readonly salt: Buffer;
  readonly masterKeys: FolderKeys;
  /** Present only on a single machine under `pileus up`. */
  readonly machineRecord?: Pick<MachineRecord, 'report' | 'update'> | undefined;
  /** No other process coordinates reads and writes over these devices. */
  readonly soleCoordinator: boolean;
  /** For connections to other nodes; renewed in place. */
  readonly nodeTls: TlsIdentity;
  readonly issuer: OwnCertificates;
  /** The certificate of the public listeners, if `pileus prepare` wrote one. */
  readonly tls?: PublicTls;
  /** Absent under `pileus run`, as is `members`. */
  readonly supervisor?: Supervisor | undefined;
  readonly members?: MemberSlot | undefined;
}
