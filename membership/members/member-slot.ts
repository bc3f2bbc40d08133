/** The data plane's interface to a member. A cloud of one machine loads no member code. */
import type { SecureContext, TLSSocket } from 'node:tls';
import type { CloudStatus } from '../status/cloud-status.ts';
import type { RotatedMachine } from '../tls/ca-rotation.ts';
import type { RemovalMarks } from '../tls/removal-rotation.ts';

/** The lease under which a member may answer from its copy of identity. */
export interface IdentityLease {
  /** With `forMs`, the lease must also last that long without another heartbeat. */
  isCurrent(forMs?: number): boolean;
  confirm(): Promise<void>;
}

export interface MemberHooks {
  readonly lease: IdentityLease;
  status(): Promise<CloudStatus>;
  /** Undefined while this member passes its health check. */
  whyNotServing(): string | undefined;
  /** Undefined once this member has its share of replicated data. */
  whyNotJoined(): string | undefined;
  runsClusterWork(): boolean;
  /** Whether the disk belongs to a member, and has not been replaced. */
  mayAdopt(disk: { readonly id: number; readonly mark: string }): boolean;
  sharedAddress(): string | undefined;
  shareFiles(): Promise<void>;
  rotatedMembers(): readonly RotatedMachine[];
  readonly removalMarks: RemovalMarks;
  /** See `MemberContext.onCaRotation`. */
  replaceRoleCas(rotation: number): Promise<boolean>;
  secureContext(): SecureContext;
  take(socket: TLSSocket): void;
}

/** Given to the data plane of `pileus up`. */
export interface MemberSlot {
  /** Undefined on a cloud of one machine, and until a member has opened. */
  hooks(): MemberHooks | undefined;
  /** Handles the connection of a joining machine. */
  admit(socket: TLSSocket): Promise<void>;
  /** The signed statement for a peer. Undefined without `cloud.peers`. */
  answerPeer(nonce: string): Promise<object | undefined>;
}
