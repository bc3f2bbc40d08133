/** What `MemberCore` stores, and its implementation in the data folder. */

import { Failure, ifThere, type Logger, replaceWhole } from '#common';
import { CopyTransfer } from '#core/identity/follower';
import { advice } from '../advice/advice.ts';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import { identityFiles } from '../folder/identity-files.ts';
import { findMemberId } from '../folder/member-id.ts';
import { withReserve } from '../folder/space-reserve.ts';
import { type BaseAddress, isWildcard } from '../ports.ts';
import {
  type ClusterRecord,
  loadRecord,
  type MemberEntry,
  saveRecord,
  withAddress,
} from '../record/cluster-record.ts';
import type { RecordState } from '../record/replicated-record.ts';
import type { FileReplica } from './file-replica.ts';
import type { CopyVersion } from './identity/identity-replica.ts';
import type { IdentityStore } from './identity/open-identity.ts';
import type { CheckSettings } from './member-parts.ts';
import { SharedFiles } from './shared-files.ts';

/** Every write is durable when it returns or resolves. */
export interface MemberStore {
  /** This machine's entry when the store was opened, at the address where it now listens. */
  readonly self: MemberEntry;
  readonly files: FileReplica;
  readonly identity: IdentityStore;
  loadRecord(): RecordState<ClusterRecord>;
  saveRecord(state: RecordState<ClusterRecord>): Promise<void>;
  /** The store cannot be opened afterwards. */
  markRemoved(): void;
}

export const removedText = `This machine was removed from its cluster. Keep its disks until \`pileus status\` on a member is healthy. To use it again after that, stop it, and empty its data folder and devices. Then ${advice('join-again', {})}`;

const removedMark = (folder: DataFolder) => folder.path('ring', 'removed');

/** The file holds a lower bound for the version of the copy of identity. */
const versionPath = (folder: DataFolder) => folder.path('state', 'identity.version');

export function openMemberStore(
  folder: DataFolder,
  log: Logger,
  checkSettings: CheckSettings,
  listening?: BaseAddress,
): MemberStore {
  const recorded = loadOwnEntry(folder);
  const { host, portBase } = listening ?? recorded;
  const copy = new CopyTransfer(folder.disk, identityFiles(folder).path);
  return {
    self: withAddress(recorded, { host: isWildcard(host) ? recorded.host : host, portBase }),
    files: new SharedFiles(folder, log, checkSettings),
    identity: {
      file: {
        findEnd: () => copy.findEnd(),
        read: (known) => copy.read(known),
        write: (part) => withReserve(folder, () => copy.write(part)),
      },
      loadVersion: () => loadCopyVersion(folder),
      saveVersion: (version) => withReserve(folder, () => saveCopyVersion(folder, version)),
    },
    loadRecord: () => loadRecord(folder),
    saveRecord: (state) => withReserve(folder, () => saveRecord(folder, state)),
    markRemoved: () => writePrivate(folder.files, removedMark(folder), ''),
  };
}

/** This machine's entry in the record on its disk. */
function loadOwnEntry(folder: DataFolder): MemberEntry {
  const id = findMemberId(folder);
  const entry = loadRecord(folder).committed.value.members.find((one) => one.id === id);
  if (entry !== undefined && !folder.files.existsSync(removedMark(folder))) return entry;
  throw new Failure('conflict', 'member-removed', removedText);
}

export async function saveCopyVersion(folder: DataFolder, version: CopyVersion): Promise<void> {
  const text = `${version.term} ${version.serial} ${version.count}\n`;
  await folder.disk.makeDirectory(folder.path('state'));
  await replaceWhole(folder.disk, versionPath(folder), Buffer.from(text));
}

function loadCopyVersion(folder: DataFolder): CopyVersion {
  const text = ifThere(() => folder.files.readFileSync(versionPath(folder), 'utf8')) ?? '';
  const isValid =
    /^\d+ \d+ \d+\n$/.test(text) && folder.files.existsSync(identityFiles(folder).path);
  const [term = 0, serial = 0, count = 0] = isValid ? text.split(' ').map(Number) : [];
  return { term, serial, count };
}
