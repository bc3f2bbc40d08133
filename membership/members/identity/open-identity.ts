/** Connects `IdentityReplica` to the copy's file and to the other members. */

import { type Clock, Failure, type Logger, unlessLate, type WorkObservers } from '#common';
import type { CopyEnd, CopyPart, CopyTransfer } from '#core/identity/follower';
import type { ClusterRecord } from '../../record/cluster-record.ts';
import type { ReplicatedRecord } from '../../record/replicated-record.ts';
import type { Mesh } from '../mesh/mesh.ts';
import { type CopyVersion, IdentityReplica, isNewerCopy } from './identity-replica.ts';

export interface IdentityStore {
  readonly file: Pick<CopyTransfer, 'findEnd' | 'read' | 'write'>;
  loadVersion(): CopyVersion;
  saveVersion(version: CopyVersion): Promise<void>;
}

export interface IdentityParts {
  readonly storage: IdentityStore;
  readonly clock: Clock;
  readonly mesh: Mesh;
  readonly record: ReplicatedRecord<ClusterRecord>;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** Makes the data plane read the file again. */
  changed(): Promise<void>;
}

interface IdentityCalls extends Pick<IdentityReplica, 'receive'> {
  read(
    known: CopyEnd | undefined,
  ): Promise<(CopyPart & { readonly version: CopyVersion }) | undefined>;
}

export interface MemberIdentity {
  readonly replica: IdentityReplica;
  /** Replaces a damaged file with another member's copy. */
  repair(): Promise<void>;
}

const transferMsMax = 10_000;

/** A member whose disk hangs still answers heartbeats, and must not hold up changes for ever. */
export async function withTransferDeadline<T>(clock: Clock, transfer: Promise<T>): Promise<T> {
  const done = await unlessLate(
    clock,
    transferMsMax,
    transfer.then((result) => ({ result })),
  );
  if (done !== undefined) return done.result;
  const message =
    "A member did not store the copy of identity within 10 s. Check its data folder's disk";
  throw new Failure('unreachable', 'member-unreachable', message);
}

export function openIdentity({
  storage,
  clock,
  mesh,
  record,
  log,
  observers,
  changed,
}: IdentityParts): MemberIdentity {
  const { file } = storage;
  const self = mesh.self.name;
  const fetch = async (member: string, known: CopyEnd | undefined) => {
    const part = await mesh.of<IdentityCalls>(member, 'identity').read(known);
    if (part === undefined || isNewerCopy(store.version, part.version)) return;
    await file.write(part);
    await changed();
    await store.setVersion(part.version);
  };
  const store = {
    version: storage.loadVersion(),
    fetch: async (member: string): Promise<void> => fetch(member, await file.findEnd()),
    setVersion: async (version: CopyVersion): Promise<void> => {
      await storage.saveVersion(version);
      store.version = version;
      record.voter?.wrote();
    },
  };
  const replica: IdentityReplica = new IdentityReplica({
    self,
    log,
    observers,
    store,
    clock,
    others: () => [...mesh.others.keys()],
    entry: () => record.state.accepted,
    promisedTerm: () => record.state.promised.term,
    hasVote: () => record.hasVote,
    send: (version) =>
      mesh.gather('identity', (peer: IdentityCalls) =>
        withTransferDeadline(clock, peer.receive(self, version)),
      ),
  });
  mesh.offer<IdentityCalls>('identity', {
    // The version is read first, because the file may be newer than the version, but not older.
    read: async (known) =>
      store.version.term === 0
        ? undefined
        : { version: store.version, ...(await file.read(known)) },
    receive: (controller, version) => replica.receive(controller, version),
  });
  const repair = async () => {
    const source = [...mesh.others.values()].find(
      ({ last }) => last !== undefined && !isNewerCopy(store.version, last.identity),
    );
    if (source !== undefined) await fetch(source.member.name, undefined);
  };
  return { replica, repair: () => replica.whileFollowing(repair) };
}
