/** What the calls behind `pileus disk` use. */
import type { Clock, Logger } from '#common';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import type { Verifier } from '#replicator/verify/index';
import type { MembershipArguments } from '../call-table.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import type { Membership } from '../membership.ts';
import type { FoundDisk } from './disk-identity.ts';
import type { OwnDevices } from './own-devices.ts';

type ControllerCall = 'disk-check' | 'disk-changed' | 'ring-add-device' | 'ring-apply';

export interface DiskCallsParts {
  readonly folder: DataFolder;
  readonly membership: Membership;
  readonly verifier: Pick<Verifier, 'forecast' | 'noteAcceptedLoss'>;
  readonly replicator: Pick<Replicator, 'status' | 'acceptLoss' | 'learnCodes'>;
  readonly isRepairEnabled: boolean;
  /** Absent in an API node. */
  readonly ownDevices?: OwnDevices;
  readonly clock: Clock;
  readonly log: Logger;
  readonly closing: AbortSignal;
  codes(): readonly Code[];
  /** Whether this machine may take a disk of another machine. */
  mayAdopt(disk: FoundDisk): boolean;
  callController<Name extends ControllerCall>(
    name: Name,
    args: MembershipArguments<Name>,
  ): Promise<unknown>;
}
