/**
 * Records that a cloud was restored and does not yet replace its original. A file records this, so
 * that the fact is known before any device or database opens, and members share the file.
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, ifThere, tryParseJson } from '#common';
import { type OutgoingGate, takeOverAdvice } from '#common/outgoing-gate';
import type { DataFolder } from './data-folder.ts';
import { restoredCopyFile } from './restore-marker.ts';

const RestoredCopy = Type.Object({
  version: Type.Literal(1),
  /** By setting, the systems that the original uses and that a start would change. */
  systems: Type.Record(Type.String(), Type.String()),
  /** The repository that the cloud came from, and its newest backup at that time. */
  source: Type.Optional(Type.Object({ access: Type.Unknown(), newestId: Type.String() })),
});
export type RestoredCopy = Static<typeof RestoredCopy>;

export const outgoingGateOf = (folder: DataFolder): OutgoingGate => ({
  isClosed: () => folder.files.existsSync(folder.path(restoredCopyFile)),
});

export function findRestoredCopy(folder: DataFolder): RestoredCopy | undefined {
  const path = folder.path(restoredCopyFile);
  const text = ifThere(() => folder.files.readFileSync(path, 'utf8'));
  if (text === undefined) return undefined;
  const copy = tryParseJson(text);
  if (Value.Check(RestoredCopy, copy)) return copy;
  const message = `${path} is damaged, or of a newer release. Restore again. ${takeOverAdvice} with --force`;
  throw new Failure('corrupt', 'data-damaged', message);
}

export const heldEffects =
  'replication, container sync, notifications, links to regions, imports, backups to other stores, webhooks, remote write, bare-metal power, VPNs, ACME and the virtual IP';

export const restoredCopyProblems = (folder: DataFolder): string[] =>
  outgoingGateOf(folder).isClosed()
    ? [`this cloud is a restored copy, and holds its ${heldEffects}. ${takeOverAdvice}`]
    : [];
