/** The parts of `status` that services and roles contribute. */

import type {
  CloudServiceStatus,
  CloudStatus,
  MissingRequirement,
  ProcessStatus,
} from './cloud-status.ts';
import type { MachineReport } from './machine-types.ts';
import type { NodeJob } from './peer-work.ts';
import { ofKind, type Problem, type ProblemKind } from './problem-kinds.ts';

export interface ControlStatus extends Pick<CloudStatus, 'accelerators' | 'datapaths'> {
  /** These lines make the cloud unhealthy. */
  readonly faults: readonly string[];
  /** These lines make the cloud degraded. */
  readonly outages: readonly string[];
  /** These lines are listed as problems, and do not affect health. */
  readonly problems: readonly string[];
  /** What the lines of these three lists are about. Release 0.6 omits this field. */
  readonly problemDetails?: readonly Problem[];
  readonly repaired: readonly string[];
  readonly notes: readonly string[];
  readonly missingRequirements: readonly MissingRequirement[];
  readonly services: readonly CloudServiceStatus[];
  readonly processes: readonly ProcessStatus[];
  /** Facts about machines, and what losing each would cause. */
  readonly machines: readonly MachineReport[];
  /** The jobs of the other members, and of a separate control plane, whose `node` is empty. */
  readonly jobs: readonly NodeJob[];
  /** Only on a single machine: the database would outlast the data folder. */
  readonly isDatabaseCopied?: boolean;
}

/** Describes those problems of `part` that the part does not describe itself. */
export function about(
  kind: ProblemKind,
  part: Partial<ControlStatus>,
  subject?: string,
): Partial<ControlStatus> {
  const { faults = [], outages = [], problems = [], problemDetails = [] } = part;
  const described = new Set(problemDetails.map(({ text }) => text));
  const others = [...faults, ...outages, ...problems].filter((text) => !described.has(text));
  if (others.length === 0) return part;
  return { ...part, problemDetails: [...problemDetails, ...ofKind(kind, others, subject)] };
}

export function joinStatus(parts: readonly Partial<ControlStatus>[]): ControlStatus {
  return {
    faults: parts.flatMap((part) => part.faults ?? []),
    outages: parts.flatMap((part) => part.outages ?? []),
    problems: parts.flatMap((part) => part.problems ?? []),
    problemDetails: parts.flatMap((part) => part.problemDetails ?? []),
    repaired: parts.flatMap((part) => part.repaired ?? []),
    notes: parts.flatMap((part) => part.notes ?? []),
    accelerators: Object.assign({}, ...parts.map((part) => part.accelerators)),
    datapaths: Object.assign({}, ...parts.map((part) => part.datapaths)),
    missingRequirements: parts.flatMap((part) => part.missingRequirements ?? []),
    services: parts.flatMap((part) => part.services ?? []),
    machines: parts.flatMap((part) => part.machines ?? []),
    jobs: parts.flatMap((part) => part.jobs ?? []),
    processes: parts.flatMap((part) => part.processes ?? []),
    ...(parts.some((part) => part.isDatabaseCopied) && { isDatabaseCopied: true }),
  };
}
