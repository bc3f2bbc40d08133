/** The input of local and foreign replication. */
import type { Container, ListedVersion, ObjectService } from '#objects';
import type { AuthorSources } from '../access/delegation.ts';
import type { ReplicationRule } from '../config/replication-rule.ts';
import type { ForeignStores } from './foreign-stores.ts';

export interface ReplicationParts extends AuthorSources {
  readonly objects: ObjectService;
  readonly foreignStores?: ForeignStores | undefined;
  /** Called for each account that received a replica. */
  readonly stored?: (account: string) => void;
}

export interface ReplicaSource extends ListedVersion {
  readonly ref: {
    readonly container: Container;
    readonly name: string;
    readonly versionId: string;
  };
  readonly rule: ReplicationRule;
  /** Not empty when the version is at the destination, and only its tags or lock have changed. */
  readonly replicaId: string;
  readonly signal: AbortSignal;
}
