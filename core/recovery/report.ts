/** The recovery report, and its summary for `status` and `doctor`. */
import type { Difference } from '#core/operations';

export type RecoveryAction = 'repair' | 'adopt' | 'delete';

export interface DifferenceEntry {
  readonly resource: string;
  readonly id: string;
  readonly kind: Difference['kind'];
  readonly project_id: string | null;
  readonly detail: string;
  /** Background work deletes the resource once the recovery is finished. */
  readonly at_risk: boolean;
  readonly actions: readonly RecoveryAction[];
}

export interface HeldOperation {
  readonly id: string;
  readonly workflow: string;
  readonly resource_type: string | null;
  readonly resource_id: string | null;
  readonly project_id: string | null;
  readonly step: string;
  /** Whether the operation would run its undo steps if released. */
  readonly undoes: boolean;
  readonly created_at: string;
}

export interface ActionResult {
  readonly resource: string;
  readonly id: string;
  readonly ok: boolean;
  readonly result: string;
}

export interface RecoveryReport {
  /** Both fields are null when no recovery is open. */
  readonly since: string | null;
  readonly cause: 'command' | 'generation' | null;
  readonly held: readonly HeldOperation[];
  readonly differences: readonly DifferenceEntry[];
  readonly repaired: readonly ActionResult[];
}

export function differenceEntryOf(difference: Difference): DifferenceEntry {
  const { resource, id, kind, detail } = difference;
  const actions = (['repair', 'adopt', 'delete'] as const).filter(
    (one) => difference[one] !== undefined,
  );
  return {
    resource,
    id,
    kind,
    project_id: difference.projectId ?? null,
    detail,
    at_risk: difference.atRisk === true,
    actions,
  };
}

const shownMax = 10;

/** Each line ends in the command that resolves it. */
export function problemsOf({
  since,
  held,
  differences,
}: Omit<RecoveryReport, 'repaired' | 'cause'>): string[] {
  const lines = [
    ...held.map(({ id, workflow, resource_id }) =>
      problem(
        `operation ${id} (${workflow}${resource_id === null ? '' : ` of ${resource_id}`}) is held`,
        `pileus backup review cancel ${id}, or pileus backup review release ${id}`,
      ),
    ),
    ...differences.map(({ resource, id, detail, actions }) => {
      const choices = actions.filter((action) => action !== 'repair');
      const commands =
        choices.length > 0 ? choices.map((action) => `${action} ${id}`) : [actions[0] ?? 'list'];
      return problem(
        `${resource} ${id} ${detail}`,
        commands.map((command) => `pileus backup review ${command}`).join(', or '),
      );
    }),
  ];
  const more =
    lines.length > shownMax
      ? [problem(`${lines.length - shownMax} more`, `pileus backup review list`)]
      : [];
  const opening = `the database was restored (noticed ${since}); automatic deletions and scaling are paused`;
  return [
    problem(opening, `pileus backup review list, then pileus backup review finish`),
    ...lines.slice(0, shownMax),
    ...more,
  ];
}

export const problem = (what: string, command: string): string =>
  `recovery: ${what}. Remedy: ${command}`;
