/** What the operator chooses for a cloud's backups, and what is reported about each. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { BackupTarget } from './repository/file-store.ts';

export const repositorySecrets = {
  id: Type.String(),
  cloudId: Type.String(),
  key: Type.String(),
};

/** Everything that is needed to open a repository. `keyFile` is in base64. */
export const Access = Type.Object({
  target: BackupTarget,
  ...repositorySecrets,
  keyFile: Type.String(),
});
export type Access = Static<typeof Access>;

/** `id` is a volume's ID, or a bucket's account, a slash and its name. */
export const Exclusion = Type.Object({ id: Type.String(), label: Type.String() });
export type Exclusion = Static<typeof Exclusion>;

export const Plan = Type.Object({
  everyMs: Type.Number(),
  keepMs: Type.Number(),
  /** The time in which the scrub reads the whole target. */
  scrubMs: Type.Optional(Type.Number()),
  /**
   * When a backup starts, after midnight UTC. If absent, a backup starts `everyMs` after the
   * previous backup.
   */
  startMs: Type.Optional(Type.Number()),
  bytesPerSecond: Type.Optional(Type.Number()),
  excluded: Type.Array(Exclusion),
});
export type Plan = Static<typeof Plan>;

/** The number of findings, and the first few of them. */
export const Findings = Type.Object({ count: Type.Number(), examples: Type.Array(Type.String()) });
export type Findings = Static<typeof Findings>;

const examplesMax = 10;

export const noFindings = (): Findings => ({ count: 0, examples: [] });

export function addFinding(findings: Findings, text: string): void {
  findings.count += 1;
  if (findings.examples.length < examplesMax) findings.examples.push(text);
}

export function addFindings(findings: Findings, { count, examples }: Findings): void {
  findings.count += count;
  findings.examples = [...findings.examples, ...examples].slice(0, examplesMax);
}

export const BackupSummary = Type.Object({
  id: Type.String(),
  /**
   * The label of the backup's writer, or empty if the backup may share damage that has no marks.
   */
  epoch: Type.String(),
  startedUs: Type.Number(),
  finishedUs: Type.Number(),
  /** The number of the last request for a backup before this backup started. */
  request: Type.Number(),
  buckets: Type.Number(),
  /** Includes noncurrent versions and delete markers. */
  objects: Type.Number(),
  objectBytes: Type.Number(),
  volumes: Type.Number(),
  sentBytes: Type.Number(),
  /** What could not be read. */
  failures: Findings,
  /** How many of the failures are large objects that clients kept replacing. */
  overtaken: Type.Optional(Type.Number()),
  /** What no backup can carry. */
  omissions: Findings,
});
export type BackupSummary = Static<typeof BackupSummary>;

/**
 * An earlier backup may have the only good copy of what this backup lacks, unless clients replaced
 * those objects.
 */
export const needsEarlier = ({ failures, overtaken = 0 }: BackupSummary): boolean =>
  failures.count > overtaken;

export const Proof = Type.Object({
  id: Type.String(),
  atUs: Type.Number(),
  isFull: Type.Boolean(),
  objects: Type.Number(),
  /** Always 0. Release 0.6 requires it. */
  compared: Type.Number(),
  volumes: Type.Number(),
  readBytes: Type.Number(),
  damage: Findings,
});
export type Proof = Static<typeof Proof>;

export const newProof = (id: string, atUs: number): Proof => ({ ...Value.Create(Proof), id, atUs });

/** What `pileus backup restore` leaves in the data folder. */
export const RestoreOrder = Type.Object({
  version: Type.Literal(1),
  access: Access,
  id: Type.String(),
});
export type RestoreOrder = Static<typeof RestoreOrder>;
