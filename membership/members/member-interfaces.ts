/** The interfaces that a member offers to its roles, including those of `failover/`. */

import type { MasterSecret } from '#common/crypto/master-keys';
import type { Cluster } from '#quorum';
import type { CallTable, HandlersOf } from '#wire/operator/call-table';
import type { ControlHandler } from '#wire/operator/protocol';
import type { membershipCallTable } from '../call-table.ts';
import type { ClusterMap } from '../cluster-map.ts';
import type { HostSessions } from '../cluster-port.ts';
import type { MembershipContext } from '../context.ts';
import type { ServiceSet } from '../endpoints.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import type { Membership } from '../membership.ts';
import type { BaseAddress } from '../ports.ts';
import type { CloudStatus } from '../status/cloud-status.ts';
import type { ProblemKind } from '../status/problem-kinds.ts';
import type { ControlStatus } from '../status/status-parts.ts';
import type { RingControl } from './controller/ring-control.ts';
import type { Member, Peers } from './member.ts';
import type { Program } from './member-parts.ts';
import type { HeartbeatReports } from './mesh/heartbeat-reports.ts';

export interface Controller {
  readonly name: string;
  readonly term: number;
}

export interface LeadOptions {
  /** Permanently lost members. No majority is needed, so changes only they stored are lost. */
  readonly lost?: readonly string[];
  /** With `lost`: changes the newest map in the same step. */
  rewriteMap?(map: ClusterMap): ClusterMap;
}

/** How the controller is chosen. `failover/` implements it. */
export interface Election {
  /** While true, only the election calls `lead`, and a controller does not resume its term. */
  isAutomatic(): boolean;
  switchover(to?: string): Promise<unknown>;
}

export interface Leadership {
  /** The controller of the newest term that took effect. It may be dead, or have resigned. */
  current(): Controller | undefined;
  isLeading(): boolean;
  /** The highest term that this member has seen. */
  highestTerm(): number;
  /**
   * Makes this member the controller: takes the newest cluster record from a majority, stores it
   * under `term`, runs `prepare`, and starts the control plane without waiting for it. A member may
   * repeat its own term. Fails `stale-term` or `no-member-quorum`. A controller that sees a higher
   * term resigns.
   */
  lead(term: number, options?: LeadOptions & { prepare?(): Promise<void> }): Promise<void>;
  /** Stops leading. The control plane is killed, or with `orderly` finishes its requests first. */
  resign(how?: 'orderly'): Promise<void>;
  /** Stops the control plane, runs `work`, and starts it again. API requests wait meanwhile. */
  whileStopped(work: () => Promise<void>): Promise<void>;
  /** Without an automatic election, the last controller resumes its term after a restart. */
  manage(election: Election): void;
  /** Moves the controller, by default to any successor. Does nothing without an election. */
  switchover(to?: string): Promise<void>;
  /** Whether this member's control plane answers, and how often in a row it has failed to start. */
  controlPlane(): { readonly isListening: boolean; readonly failedStarts: number };
}

/**
 * Small JSON values and files that all members store. A change needs the controller, and is on a
 * majority when it resolves.
 */
export interface SharedState {
  get(key: string): unknown;
  /** `undefined` deletes. `as-controller` fails on a follower, and also works in `prepare`. */
  set(key: string, value: unknown, how?: 'as-controller'): Promise<void>;
  follow(listener: () => void): () => void;
  /**
   * Distributes this member's new and changed files now. `shared-paths.ts` lists the shared files.
   */
  shareFiles(): Promise<void>;
  /** Adds a shared file that no member has before a majority has stored it. */
  addFile(path: string, text: string): Promise<void>;
}

/** The address or name at which clients reach whichever member is alive. */
export interface SharedAddress {
  get(): string | undefined;
  /**
   * Resolves when the catalog, and the `openrc` and public certificates of every reachable member,
   * have the address. `SharedState.follow` reports changes.
   */
  set(host: string | undefined): Promise<void>;
  /** Makes all public listeners accept on `host` too. The address must be bindable. */
  listen(host: string): Promise<SharedListeners>;
}

export interface SharedListeners {
  /** The open NBD, SMB and NFS connections at that host, whose clients may wait in silence. */
  connections(): Iterable<ClientConnection>;
  /** Closes the open connections. Later ones are not refused, but wait for `close`. */
  disconnect(): void;
  close(): void;
}

export interface ClientConnection {
  /** An IPv4 address. */
  readonly client: string;
  readonly clientPort: number;
  readonly port: number;
}

export interface JoiningMember extends Member {
  readonly version: string;
  /** The facts from `server/start/join-details.ts` on that machine. */
  readonly facts: Readonly<Record<string, string>>;
}

/**
 * What the control plane of a member gets as `ControlPlaneParts.member`. A role extends it with
 * optional fields, and fills them with `addToControlPlane`.
 */
export interface ControllerMember {
  readonly self: Member;
  readonly term: number;
  members(): Promise<readonly Member[]>;
  readonly sharedAddress: string | undefined;
  /** Empty for SQLite. */
  readonly databaseUrl?: string;
}

export interface MemberContext {
  readonly folder: DataFolder;
  readonly baseAddress: BaseAddress;
  readonly only: ServiceSet;
  readonly context: MembershipContext;
  readonly masterKeys: MasterSecret;
  readonly peers: Peers;
  readonly reports: Pick<HeartbeatReports, 'add'>;
  readonly leadership: Leadership;
  readonly shared: SharedState;
  readonly address: SharedAddress;
  readonly membership: Membership;
  readonly ring: RingControl;
  readonly cluster: Cluster;
  readonly program: Program;
  /** The controller's control plane, on whichever member it runs. */
  readonly control: Pick<HostSessions, 'takeHost'> & {
    call(name: string, ...call: Parameters<ControlHandler>): Promise<unknown>;
  };
  /** Whether this member can serve objects and is not about to stop (`/health/serving`). */
  isServing(): boolean;
  /** `status` merges all members' parts, so a line about one machine must name it. */
  addStatus(part: () => Promise<Partial<ControlStatus>>, kind?: ProblemKind): void;
  /** Operator calls that run on the member where the command is typed. */
  addCalls<Table extends CallTable = typeof membershipCallTable>(
    handlers: Partial<HandlersOf<NoInfer<Table>>>,
  ): void;
  /** Operator calls that run in the controller's data plane. */
  addControllerCalls<Table extends CallTable = typeof membershipCallTable>(
    handlers: Partial<HandlersOf<NoInfer<Table>>>,
  ): void;
  status(): Promise<CloudStatus>;
  /** Called at each start of the control plane. The result may be sent to another process. */
  addToControlPlane<Extended extends ControllerMember>(part: () => Partial<Extended>): void;
  /** Runs on the controller before a machine is admitted; a failure refuses it. */
  onJoin(check: (applicant: JoiningMember) => Promise<void>): void;
  /** Runs on the controller before a removal and after the drain. A failure refuses it. */
  onRemove(check: (member: Member) => Promise<void>): void;
  /**
   * Runs on the controller once all machines have dropped the old CA, and before the token keys are
   * replaced. It is repeated, also by the next controller, until it returns true.
   */
  onCaRotation(replaceOwnCa: (rotation: number) => Promise<boolean>): void;
  /** `pileus join` waits while `pending` returns a text, and shows that text. */
  addJoinStep(pending: () => Promise<string | undefined>): void;
}

/**
 * A role opens in the data plane, before this member's control plane starts, and must not wait for
 * other members or for `Leadership`. On the first machine that happens at the first join, with its
 * control plane stopped, while it is the only member. The member then resumes term 1.
 */
export type MemberRole<Context = MemberContext> = (
  member: Context,
  opened: AsyncDisposableStack,
) => Promise<void>;
