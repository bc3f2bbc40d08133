/**
 * Frees space in a store that cannot open for lack of it and has no ballast, as an earlier release
 * may have left it. It needs neither the index nor a free byte.
 *
 * 1. The newest log files are read for records that replace or delete others.
 * 2. Holes are punched into the bodies of the records that those supersede.
 *
 * Such a record keeps its header, so a replay reads it as corrupt and then applies its successor.
 * The last group may be torn, so it takes no part.
 */
import { type Disk, type DiskFile, directBlockBytes, joinPath } from '#common';
import { compareVersions, type Version } from '#wire';
import { wholeBlocks } from '../log/group-buffer.ts';
import { logHeaderBytes } from '../log/log.ts';
import { flagLost, matches, type RecordHead, recordTypes } from '../log/record.ts';
import { walkLog } from '../log/walk-log.ts';

export interface StoreLog {
  readonly disk: Disk;
  /** The store's folder. */
  readonly folder: string;
  readonly seed: number;
}

interface Successor {
  readonly group: number;
  readonly version: Version;
}

/**
 * This many of the newest files hold the copies of an unfinished compaction, and the deletions that
 * started it.
 */
const newestFiles = 3;
const successorsMax = 500_000;

/** Returns the bytes that were freed. It stops at about `wantedBytes`. */
export async function punchSupersededBodies(log: StoreLog, wantedBytes: number): Promise<number> {
  const { disk } = log;
  const folder = joinPath(log.folder, 'log');
  if (!(await disk.exists(folder))) return 0;
  const names = (await disk.list(folder)).filter(({ name }) => /^\d{8}\.log$/.test(name));
  const paths = names.map(({ name }) => joinPath(folder, name));
  const successors = await findSuccessors(log, paths.slice(-newestFiles));
  let freedBytes = 0;
  for (const path of successors.size > 0 ? paths : []) {
    for await (const { file, offset, head, bytes } of recordsOf(log, path)) {
      if (!supersedes(successors.get(nameOf(head)), head)) continue;
      const bodyAt = offset + head.headBytes + head.metaLength;
      const from = wholeBlocks(bodyAt);
      const end = bodyAt + head.bodyLength;
      const until = end - (end % directBlockBytes);
      // A body that fails its checksum may be a hole already.
      if (until <= from || !isIntact(head, bytes)) continue;
      if (!(await file.punchHole(from, until - from))) return freedBytes;
      freedBytes += until - from;
      if (freedBytes >= wantedBytes) return freedBytes;
    }
  }
  return freedBytes;
}

async function findSuccessors(log: StoreLog, paths: readonly string[]) {
  const successors = new Map<string, Successor>();
  let lastGroup: [string, Successor][] = [];
  let lastNumber = 0;
  for (const path of paths)
    for await (const { head, bytes } of recordsOf(log, path)) {
      const { group, version } = head;
      if (group > lastNumber) {
        for (const [name, successor] of lastGroup)
          if (successors.size < successorsMax) successors.set(name, successor);
        [lastGroup, lastNumber] = [[], group];
      }
      const name = nameOf(head);
      const isGood = name !== '' && (head.flags & flagLost) === 0 && isIntact(head, bytes);
      if (isGood) lastGroup.push([name, { group, version }]);
    }
  return successors;
}

/** Blob records all have one version, and apply in log order. */
const supersedes = (successor: Successor | undefined, head: RecordHead): boolean =>
  successor !== undefined &&
  successor.group > head.group &&
  compareVersions(successor.version, head.version) >= 0;

/** Empty for a record that neither has a body nor replaces a body. */
function nameOf({ type, hash, table, partition, sort }: RecordHead): string {
  switch (type) {
    case recordTypes.accept:
      return JSON.stringify([hash, table, partition, sort]);
    case recordTypes.blobInline:
    case recordTypes.blobDelete:
      return `${hash} ${partition}`;
    default:
      return '';
  }
}

function isIntact(head: RecordHead, bytes: Buffer): boolean {
  const bodyAt = head.headBytes + head.metaLength;
  return (
    bytes.length === head.length &&
    matches(bytes.subarray(head.headBytes, bodyAt), head.metaCrc) &&
    matches(bytes.subarray(bodyAt, bodyAt + head.bodyLength), head.bodyCrc)
  );
}

async function* recordsOf({ disk, seed }: StoreLog, path: string) {
  const file: DiskFile = await disk.open(path, 'write');
  try {
    const range = { from: logHeaderBytes, end: await file.size() };
    for await (const item of walkLog(file, range, seed))
      if (item.kind === 'record') yield { ...item, file };
  } finally {
    await file.sync().finally(() => file.close());
  }
}
