/**
 * Reads a copy in the order of its names, and hashes the stamps of each name. The hash does not
 * depend on which row holds a version, so it is equal in regions that have converged.
 */
import { hash } from 'node:crypto';
import { compareUtf8 } from '#common';
import type { Container, ObjectContext } from '#objects';
import {
  applyPendingChange,
  decodeDeletion,
  decodeObjectRow,
  decodeRowVersion,
  deletionsOf,
  encodeStamp,
  getRegions,
  isLeftover,
  objectTable,
  stampField,
  stampOf,
  toVersionRow,
  versionTable,
} from '#objects/for-replicator';
import type { StoredRow } from '#quorum';
import { heldOf, readName, type StampedVersion } from '../shipping/name-state.ts';

export interface NameDigest {
  readonly name: string;
  readonly digest: string;
}

export interface NameRange {
  readonly from: string;
  /** Exclusive. Undefined stands for the end of the bucket. */
  readonly until?: string | undefined;
}

export interface DigestPage {
  readonly names: readonly NameDigest[];
  /** Where the rest of the range begins. */
  readonly next: string | undefined;
}

type NameRows = [heads: StoredRow[], versions: StoredRow[], deletions: StoredRow[]];

/** In base64url, so 66 bits. */
export const digestLength = 11;
const windowRows = 1_000;
/**
 * The head of a name behind a delete marker is a tombstone, and such tombstones may be most of the
 * table.
 */
const skippedMax = 4 * windowRows;

export const digestOf = (text: string): string =>
  hash('sha256', text, 'base64url').slice(0, digestLength);

/** The least key above a name and all its versions. */
export const afterName = (name: string): string => `${name}\u0001`;

const nameOf = (sort: string): string => sort.split('\0', 1)[0] ?? sort;

/** Reads at most `windows` times 1,000 rows of each table, or all versions of that many names. */
export async function readDigests(
  context: ObjectContext,
  container: Container,
  { from, until, windows }: NameRange & { readonly windows: number },
): Promise<DigestPage> {
  const names: NameDigest[] = [];
  let next: string | undefined = from;
  for (let window = 0; window < windows && next !== undefined; window++) {
    const page: DigestPage = await readWindow(context, container, { from: next, until });
    names.push(...page.names);
    next = page.next === until ? undefined : page.next;
  }
  return { names, next };
}

/** Heads are read first, so a version that moves to the version table meanwhile is not missed. */
async function readWindow(
  context: ObjectContext,
  container: Container,
  { from, until }: NameRange,
): Promise<DigestPage> {
  const scopes = [
    { table: objectTable, partition: container.id },
    { table: versionTable, partition: container.id },
    deletionsOf(getRegions(container)),
  ];
  const byName = new Map<string, NameRows>();
  let next: string | undefined;
  for (const [at, scope] of scopes.entries()) {
    const endMarker = next ?? until;
    if (endMarker === from) break;
    const range = { from, ...(endMarker !== undefined && { endMarker }) };
    const page = await context.tables.list({ ...scope, ...range, limit: windowRows, skippedMax });
    const rows = page.entries.flatMap(({ row }) => row ?? []);
    if (page.more) next = nameOf(page.stoppedAfter ?? rows.at(-1)?.sort ?? from);
    for (const row of rows) {
      const name = nameOf(row.sort);
      const ofName = byName.getOrInsertComputed(name, () => [[], [], []]);
      ofName[at]?.push(row);
    }
  }
  if (next === from) {
    // This name's rows alone fill a window.
    const { held } = await readName(context, { container, name: from });
    return { names: digestsOf(from, held.map(lineOf)), next: afterName(from) };
  }
  const named = [...byName].sort(([one], [other]) => compareUtf8(one, other));
  const end = next;
  const whole = named.findLastIndex(([name]) => end === undefined || compareUtf8(name, end) < 0);
  const names = named.slice(0, whole + 1).flatMap(([name, rows]) => digestsOf(name, linesOf(rows)));
  return { names, next };
}

/** The lines for what `readName` would return, from rows that have been read already. */
function linesOf([[stored], versions, deletions]: NameRows): string[] {
  if (stored !== undefined && decodeRowVersion(stored) === undefined) {
    // The same as `lineOf`, at half the cost.
    const { info } = decodeObjectRow(stored);
    return [`null+${info.system[stampField] ?? encodeStamp(stampOf(info))}`];
  }
  const head = stored && toVersionRow(stored);
  const rows = [head, ...versions.map((row) => applyPendingChange(head, row))].flatMap((row) =>
    row === undefined ||
    ['none', 'absence'].includes(row.version.kind) ||
    isLeftover(row.version, head?.version, false)
      ? []
      : [heldOf(row)],
  );
  const byId = new Map<string, StampedVersion>();
  for (const held of [...rows, ...deletions.map(decodeDeletion)])
    if (!byId.has(held.versionId)) byId.set(held.versionId, held);
  return [...byId.values()].map(lineOf);
}

const lineOf = ({ versionId, row, stamp }: StampedVersion): string =>
  `${versionId}${row === undefined ? '-' : '+'}${encodeStamp(stamp)}`;

const digestsOf = (name: string, lines: string[]): NameDigest[] =>
  lines.length === 0 ? [] : [{ name, digest: digestOf(`${name}\0${lines.sort().join('\0')}`) }];
