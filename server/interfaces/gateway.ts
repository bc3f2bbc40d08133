/** The block gateway, as the rest of the process uses it. */
import type { Duplex } from 'node:stream';
import type { NbdServer, VolumesOfGateway } from '#block-gateway';
import type { Iscsi } from '#block-gateway/iscsi';
import type { FileKeys } from '#membership/folder/volume-keys';
import type { addressOf } from '#membership/ports';

export type FindMember = (gateway: string) => string | undefined;

export interface Gateway extends Pick<NbdServer, 'accept'> {
  readonly volumes: VolumesOfGateway;
  readonly keys: FileKeys;
  /** Where operators on this machine may also connect. */
  readonly socketPath: string;
  /** Where the guests of this compute host find their disks. */
  socketOf(host: string): string;
  /** From now on it may come there. */
  admit(host: string): Promise<void>;
  /** This machine is a member, and its gateway now routes to the others. */
  noteRouting(findMember: FindMember): void;
  /** Serves NBD to a compute host on another machine. */
  serveHost(host: string, stream: Duplex): void;
  /** The ring has changed, and with it perhaps the default durability. */
  follow(): Promise<void>;
  /** Serves an attachment over iSCSI, for as long as the attachment exists. */
  readonly exportIscsi: Iscsi['ensure'];
  listen(place: Parameters<typeof addressOf>[0]): Promise<{ close(): Promise<void> }>;
}
