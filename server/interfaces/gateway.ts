/** The block gateway, as the rest of the process uses it. */
import type { Duplex } from 'node:stream';
import type { NbdServer, VolumesOfGateway } from '#block-gateway';
import type { Iscsi } from '#block-gateway/iscsi/iscsi';
import type { FileKeys } from '#membership/folder/volume-keys';
import type { BaseAddress } from '#membership/ports';

export type FindMember = (gateway: string) => string | undefined;

export interface Gateway extends Pick<NbdServer, 'accept'> {
  readonly volumes: VolumesOfGateway;
  readonly keys: FileKeys;
  /** The NBD socket for operators on this machine. */
  readonly socketPath: string;
  /** The NBD socket for the guests of a compute host. */
  socketOf(host: string): string;
  /** Starts listening on the host's socket. */
  admit(host: string): Promise<void>;
  /** Called when this machine is a member and can route to the other gateways. */
  noteRouting(findMember: FindMember): void;
  /** Serves NBD to a compute host on another machine. */
  serveHost(host: string, stream: Duplex): void;
  /** Serves an attachment over iSCSI, for as long as the attachment exists. */
  readonly exportIscsi: Iscsi['ensure'];
  /** The volume's attachments that are iSCSI targets. */
  iscsiAttachments(volume: string): Promise<string[]>;
  restoreIscsi(volume: string, attachments: readonly string[]): Promise<void>;
  isRestoring(): Promise<boolean>;
  listen(baseAddress: BaseAddress): Promise<{ close(): Promise<void> }>;
}
