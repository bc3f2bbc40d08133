/** Planted bugs in the comparison of a conditional write, and in the IDs of attempts. */
import type { Bug } from '../bug.ts';

const attempt = 'quorum/owners/run-attempt.ts';
const outcome = 'quorum/rows/find-outcome.ts';

const bugs: readonly Bug[] = [
  {
    name: 'the prepare need not find the expected version',
    file: attempt,
    from: 'if (sameVersion(present, expected)) {',
    to: 'if (compareVersions(present, expected) >= 0) {',
  },
  {
    name: 'several replicas compare by themselves',
    file: attempt,
    from: 'if (primaries.length === 1 && primaries[0]?.isRemote === false)',
    to: 'if (primaries.length > 0)',
  },
  {
    name: 'a row on a minority counts as replaced',
    file: attempt,
    from: 'if (holders >= thresholds.majority) return',
    to: 'if (previous !== undefined) return',
  },
  {
    name: 'a lost reply counts as a refusal',
    file: 'quorum/owners/remote-owners.ts',
    from: 'else resolve(unanswered);',
    to: 'else resolve(unsent);',
  },
  {
    name: 'a rewrite gets an ID of its own',
    file: 'quorum/rows/row-register.ts',
    from: 'source: present.version }',
    to: 'source: ballot }',
  },
  {
    name: 'a value joins one that is in flight already',
    file: 'quorum/owners/row-owner.ts',
    from: "if (outcome.outcome === 'written') {",
    to: "for (const one of row.waiting.filter((w) => isPlainValue(w.attempt))) one.resolve(replaced); row.waiting = row.waiting.filter((w) => !isPlainValue(w.attempt)); if (outcome.outcome === 'written') {",
  },
  {
    name: 'an open attempt is not superseded',
    file: 'quorum/rows/open-attempts.ts',
    from: 'const reached = await register.reach(key, version, acceptedBy);',
    to: "return 'never'; const reached = undefined;",
    also: [
      {
        file: 'quorum/rows/open-attempts.ts',
        from: 'if (sameVersion(chosen, attempt)) return chosen;',
        to: "if (chosen === 'never' || sameVersion(chosen, attempt)) return chosen;",
      },
    ],
  },
  {
    name: 'one replica proves an attempt',
    file: outcome,
    from: 'isQuorum(testimonies.filter((one) => hasAccepted(one, version)))',
    to: 'testimonies.some((one) => hasAccepted(one, version))',
  },
  {
    name: 'a gap in a history counts as a denial',
    file: outcome,
    from: 'row?.history?.isComplete === true &&',
    to: 'row !== undefined &&',
  },
];

export const ownerBugs: readonly Bug[] = bugs.map((bug) => ({
  ...bug,
  name: `owners: ${bug.name}`,
  only: 'owners',
}));
