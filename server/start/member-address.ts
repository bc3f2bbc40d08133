/**
 * Checks the address with which a member starts. The address may differ from that of the last
 * start.
 */
import { ensureFree, Failure, isFailure, systemNet } from '#common';
import { commandName, shellWord } from '#common/system/environment';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { type BaseAddress, isLoopback, isWildcard } from '#membership/ports';
import { loadRecord } from '#membership/record/cluster-record';

export async function checkMemberAddress(folder: DataFolder, chosen: BaseAddress): Promise<void> {
  const { members } = loadRecord(folder).committed.value;
  const id = findMemberId(folder);
  const recorded = members.find((member) => member.id === id)?.host;
  // The start itself reports that this member was removed.
  if (recorded === undefined) return;
  const host = isWildcard(chosen.host) ? recorded : chosen.host;
  const remedy = `Start the member with this machine's address: ${commandName} up --host ADDRESS --data ${shellWord(folder.root)}`;
  if (members.length > 1 && isLoopback(host) && !isLoopback(recorded))
    throw new Failure(
      'invalid',
      'member-address',
      `The other members cannot reach ${host}. ${remedy}`,
    );
  try {
    await ensureFree(systemNet, { host, port: 0 });
  } catch (cause) {
    if (!isFailure(cause) || cause.code !== 'cannot-listen') throw cause;
    const message = `This machine does not have the address ${host}. ${remedy}. It keeps its data, and tells the other members`;
    throw new Failure('unreachable', 'cannot-listen', message, { cause });
  }
}
