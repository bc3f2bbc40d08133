/**
 * The versions of rows that a store has accepted most recently, from which a writer that lost its
 * reply learns its outcome (quorum/owners/DESIGN.md).
 *
 * The history is a ring of numbers in memory, so an accept allocates nothing. Each entry names the
 * version that it replaced. A gap, as after a restart, therefore shows as a broken chain, and is
 * never taken for a version that the store did not accept.
 */
import {
  type AcceptedVersion,
  compareVersions,
  epochOf,
  inEpoch,
  noVersion,
  type Row,
  type RowKey,
  type RowWrite,
  sameVersion,
  type Version,
} from '#wire';
import { mixText } from './mixing.ts';

const entriesMin = 32;
/** Several seconds of a busy store, in 640 KiB. */
const entriesMax = 8192;
const [atRow, atVersion, atSource, atReplaced, entryLength] = [0, 1, 4, 7, 10];

export class AcceptHistory {
  private numbers = new Float64Array(entriesMin * entryLength);
  private count = 0;

  /** `replaced` is the row's version before the accept, which may be the accepted one again. */
  note({ key, version, source }: RowWrite, replaced: Version | undefined): void {
    if (source === undefined && sameVersion(version, replaced)) return;
    const at = (this.count++ % entriesMax) * entryLength;
    if (at === this.numbers.length)
      this.numbers = new Float64Array(this.numbers.buffer.transfer(2 * this.numbers.byteLength));
    this.numbers[at + atRow] = hashOf(key);
    this.setVersion(at + atVersion, version);
    this.setVersion(at + atSource, source ?? noVersion);
    this.setVersion(at + atReplaced, replaced ?? noVersion);
  }

  /** Adds the history to a row that was read, by following the chain back to `since`. */
  addTo(key: RowKey, row: Row | undefined, since: Version): Row | undefined {
    if (row === undefined) return undefined;
    const hash = hashOf(key);
    const accepted: AcceptedVersion[] = [];
    let { version } = row;
    const isComplete = () => compareVersions(version, since) < 0;
    const oldest = Math.max(0, this.count - entriesMax);
    for (let entry = this.count - 1; entry >= oldest && !isComplete(); entry--) {
      const at = (entry % entriesMax) * entryLength;
      if (this.numbers[at + atRow] !== hash) continue;
      if (!sameVersion(this.versionAt(at + atVersion), version)) continue;
      const source = this.versionAt(at + atSource);
      accepted.push(sameVersion(source, noVersion) ? { version } : { version, source });
      version = this.versionAt(at + atReplaced);
    }
    return { ...row, history: { accepted, isComplete: isComplete() } };
  }

  private setVersion(at: number, version: Version): void {
    this.numbers[at] = version.timeUs;
    this.numbers[at + 1] = version.coordinator;
    this.numbers[at + 2] = epochOf(version);
  }

  private versionAt(at: number): Version {
    const [timeUs = 0, coordinator = 0, epoch = 0] = this.numbers.subarray(at, at + 3);
    return inEpoch({ timeUs, coordinator }, epoch);
  }
}

/** The hash only has to tell apart the few rows that were written under one version. */
const hashOf = ({ hash, sort }: RowKey): number => mixText(hash, sort);
