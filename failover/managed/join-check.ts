/** Refuses the join of a machine that could not run a standby. */
import { Failure } from '#common';

type Facts = Readonly<Record<string, string | undefined>>;

export interface JoinCheckInput {
  readonly controller: { readonly name: string; readonly facts: Facts };
  readonly applicant: { readonly name: string; readonly facts: Facts };
}

/** The cluster's major version is the first entry of the controller's `facts.postgresql`. */
export function checkPrograms({ controller, applicant }: JoinCheckInput): void {
  for (const { name, facts } of [controller, applicant])
    if (facts.failoverLacks)
      throw new Failure('missing', 'packages-missing', `Machine ${name} ${facts.failoverLacks}`);
  const [major] = controller.facts.postgresql?.split(',') ?? [];
  const offered = applicant.facts.postgresql;
  if (!major || !offered || offered.split(',').includes(major)) return;
  throw new Failure(
    'conflict',
    'postgresql-version',
    `Machine ${applicant.name} has PostgreSQL ${offered}, which cannot replicate from the cluster's PostgreSQL ${major}. Install postgresql-${major} there and join again`,
  );
}
