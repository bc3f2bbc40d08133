/** Findings about stored documents that this version would refuse, or reads differently. */
import { printable } from '#common/documents/printable';
import { commandName } from '#common/system/environment';
import type { InvalidDocumentReport } from '#core/control/calls/call-results';
import { findCluster } from '#membership/folder/cluster-file';
import type { DataFolder } from '#membership/folder/data-folder';
import type { Finding } from './finding.ts';

const textMax = 1_000;

export function documentFindings(scans: readonly InvalidDocumentReport[]): Finding[] {
  return scans.flatMap(({ kind, documents, incomplete }): Finding[] => {
    const findings = documents.map(({ resource, cause, remedy }) => ({
      what: `${shown(resource)}: ${shown(cause)}`,
      do: shown(remedy),
      resource: shown(resource),
    }));
    if (incomplete === undefined) return findings;
    const what = `Not all ${kind} were checked: ${shown(incomplete)}`;
    return [
      ...findings,
      { what, do: `correct the problems above, then run ${commandName} doctor again` },
    ];
  });
}

/** The warnings say what policies and ACLs meant before this version of the data folder. */
const presentMeaningsVersion = 5;

export function mayHaveOldDocuments(folder: DataFolder): boolean {
  // A node of `pileus run` has no cluster file.
  if (!folder.files.existsSync(folder.path('pileus.json'))) return true;
  return (findCluster(folder)?.firstFormatVersion ?? 0) < presentMeaningsVersion;
}

export function documentWarnings(scans: readonly InvalidDocumentReport[]): string[] {
  return scans.flatMap(({ kind, warnings = [], unlistedWarnings = 0 }) => [
    ...warnings.map(
      ({ resource, cause, remedy }) => `${shown(resource)}: ${shown(cause)}. ${shown(remedy)}`,
    ),
    ...(unlistedWarnings > 0
      ? [`${unlistedWarnings} more warnings about ${kind} are not listed`]
      : []),
  ]);
}

const shown = (text: string): string =>
  printable(text.length > textMax ? `${text.slice(0, textMax)}…` : text);
