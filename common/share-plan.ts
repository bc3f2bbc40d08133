/** What the volume service tells the machines about shared folders, and what they answer. */

export interface PlannedShare {
  /** Of its volume, and of the volume's attachment that the serving machine takes. */
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  /** Rounded up. */
  readonly sizeGib: number;
  /** Raised by each change of the fields below, apart from `snapshots`. */
  readonly revision: number;
  /** Its NFS port, counted from the first. */
  readonly slot: number;
  readonly smb: boolean;
  /** Those that NFS admits, as `ADDRESS/LENGTH`. */
  readonly networks: readonly string[];
  readonly snapshots: readonly PlannedSnapshot[];
}

export interface PlannedSnapshot {
  readonly id: string;
  readonly createdUs: number;
}

export interface ShareState {
  readonly id: string;
  /** The revision that clients get now. Absent while they get none. */
  readonly revision?: number | undefined;
  readonly problem?: string | undefined;
}

export interface ShareReport {
  readonly machine: string;
  /** Why the machine cannot serve any share until its operator acts. */
  readonly refusal?: string | undefined;
  /** Why it cannot do so yet, as while it installs packages. */
  readonly delay?: string | undefined;
  /** Its own address, if it serves the shares of a cluster that has no virtual IP. */
  readonly host?: string | undefined;
  /** Those that it serves, or has not finished releasing. */
  readonly shares: readonly ShareState[];
}

/** The machines that may serve shares. One that does not answer has no report. */
export interface ShareServers {
  /** Replaces the plan. It does not wait until the plan is in force. */
  serve(plan: readonly PlannedShare[]): Promise<readonly ShareReport[]>;
}

/** In place of terms that the storage has not confirmed, which a restore may have made too wide. */
export const unconfirmedTerms = { revision: 0, smb: false, networks: [] } as const;

/** A machine goes on serving an unconfirmed share as before, and otherwise opens it to nobody. */
export function followingPlan(before: readonly PlannedShare[], sent: readonly PlannedShare[]) {
  return sent.map((share) =>
    share.revision === unconfirmedTerms.revision
      ? (before.find(({ id }) => id === share.id) ?? share)
      : share,
  );
}

/** A name is written into the daemons' configuration, where these few have a meaning. */
export const isShareName = (name: string): boolean =>
  /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/.test(name) &&
  !['global', 'globals', 'homes', 'printers', 'snapshots'].includes(name);
