/**
 * Row versions, which also serve as CASPaxos ballots: hybrid logical timestamps in microseconds
 * (Kulkarni et al., "Logical Physical Clocks", 2014), with ties broken by coordinator.
 */

export interface Version {
  /** Compared first, so a later epoch wins over any timestamp. 32 bits, and absent for 0. */
  readonly epoch?: number;
  /** Microseconds since 1970, below 2^53. The coordinator keeps them unique and increasing. */
  readonly timeUs: number;
  readonly coordinator: number;
}

/** Older than every written version. */
export const noVersion: Version = Object.freeze({ timeUs: 0, coordinator: 0 });

/** Negative if `a` is older, positive if it is newer, and 0 if they are equal. */
export function compareVersions(a: Version, b: Version): number {
  return epochOf(a) - epochOf(b) || a.timeUs - b.timeUs || a.coordinator - b.coordinator;
}

export function sameVersion(a: Version | undefined, b: Version | undefined): boolean {
  return a?.timeUs === b?.timeUs && a?.coordinator === b?.coordinator && epochOf(a) === epochOf(b);
}

export function epochOf(version: Version | undefined): number {
  return version?.epoch ?? 0;
}

export function inEpoch(version: Version, epoch: number): Version {
  if (epochOf(version) === epoch) return version;
  const { timeUs, coordinator } = version;
  return epoch === 0 ? { timeUs, coordinator } : { timeUs, coordinator, epoch };
}

export const versionBytes = 12;

/** 8 bytes of time and 4 of coordinator, big-endian. The epoch is stored separately. */
export function writeVersion(target: Buffer, at: number, version: Version): void {
  target.writeUInt32BE(Math.floor(version.timeUs / 2 ** 32), at);
  target.writeUInt32BE(version.timeUs % 2 ** 32, at + 4);
  target.writeUInt32BE(version.coordinator, at + 8);
}

export function readVersion(source: Buffer, at: number): Version {
  return {
    timeUs: source.readUInt32BE(at) * 2 ** 32 + source.readUInt32BE(at + 4),
    coordinator: source.readUInt32BE(at + 8),
  };
}
