/** Connects `IdentityReplica` to the copy's file and to the other members. `state/identity.version` holds a version that the file has at least. */

import * as fs from 'node:fs';
import { type CopyEnd, type CopyPart, CopyTransfer } from '#cloud/identity/follower';
import {
  Failure,
  ifThere,
  type Logger,
  replaceWhole,
  systemClock,
  systemDisk,
  unlessLate,
} from '#common';
import type { DataFolder } from '../../folder/data-folder.ts';
import { identityFiles } from '../../folder/identity-files.ts';
import type { ClusterRecord } from '../../record/cluster-record.ts';
import type { ReplicatedRecord } from '../../record/replicated-record.ts';
import type { Mesh } from '../mesh/mesh.ts';
import { type CopyVersion, IdentityReplica, isNewerCopy } from './identity-replica.ts';

export interface IdentityParts {
  readonly folder: DataFolder;
  readonly mesh: Mesh;
  readonly record: ReplicatedRecord<ClusterRecord>;
  readonly log: Logger;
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
  /** Replaces a damaged file with another member's. */
  repair(): Promise<void>;
}

const transferMsMax = 10_000;

/** A member whose disk hangs still answers heartbeats, and must not hold up changes for ever. */
export async function inTime<T>(transfer: Promise<T>): Promise<T> {
  const done = await unlessLate(
    systemClock,
    transferMsMax,
    transfer.then((result) => ({ result })),
  );
  if (done !== undefined) return done.result;
  const message =
    "A member did not store the copy of identity within 10 s. Check its data folder's disk";
  throw new Failure('unreachable', 'member-unreachable', message);
}

const pathIn = (folder: DataFolder) => folder.path('state', 'identity.version');

export async function saveCopyVersion(folder: DataFolder, version: CopyVersion): Promise<void> {
  const text = `${version.term} ${version.serial} ${version.count}\n`;
  await systemDisk.makeDirectory(folder.path('state'));
  await replaceWhole(systemDisk, pathIn(folder), Buffer.from(text));
}

function loadCopyVersion(folder: DataFolder): CopyVersion {
  const text = ifThere(() => fs.readFileSync(pathIn(folder), 'utf8')) ?? '';
  const isValid = /^\d+ \d+ \d+\n$/.test(text) && fs.existsSync(identityFiles(folder).path);
  const [term = 0, serial = 0, count = 0] = isValid ? text.split(' ').map(Number) : [];
  return { term, serial, count };
}

export function openIdentity({
  folder,
  mesh,
  record,
  log,
  changed,
}: IdentityParts): MemberIdentity {
  const file = new CopyTransfer(systemDisk, identityFiles(folder).path);
  const self = mesh.self.name;
  const fetch = async (member: string, known: CopyEnd | undefined) => {
    const part = await mesh.of<IdentityCalls>(member, 'identity').read(known);
    if (part === undefined || isNewerCopy(store.version, part.version)) return;
    await file.write(part);
    await changed();
    await store.setVersion(part.version);
  };
  const store = {
    version: loadCopyVersion(folder),
    fetch: async (member: string): Promise<void> => fetch(member, await file.findEnd()),
    setVersion: async (version: CopyVersion): Promise<void> => {
      await saveCopyVersion(folder, version);
      store.version = version;
    },
  };
  const replica: IdentityReplica = new IdentityReplica({
    self,
    log,
    store,
    clock: systemClock,
    others: () => [...mesh.others.keys()],
    entry: () => record.state.accepted,
    promisedTerm: () => record.state.promised.term,
    send: (version) =>
      mesh.gather('identity', (peer: IdentityCalls) => inTime(peer.receive(self, version))),
  });
  mesh.offer<IdentityCalls>('identity', {
    // The version first: the file may only be newer.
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
