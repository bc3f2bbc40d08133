/** The text of `pileus migrate status`, which a start by `PILEUS_MIGRATE_FROM` prints too. */
import {
  type MigrationStatus,
  renderOutcome,
  unprovenOf,
} from '#replicator/foreign/migration/migration-report';
import { printableLine } from '../commands/printable.ts';
import { runnable } from '../hints.ts';

export function renderMigration(status: MigrationStatus, { isBrief = false } = {}): string {
  const outcome = renderOutcome(status).map(runnable);
  const troubles = status.imports.flatMap(({ state, container, error, pass, lastPass }) => {
    if (state !== 'active') return [];
    const { failed, failures } = pass.failed > 0 ? pass : lastPass;
    return [
      ...(error === '' ? [] : [`Bucket ${container} is stalled: ${error}`]),
      ...(failed > 0 ? [`Bucket ${container} has ${failed} keys that cannot be copied:`] : []),
      ...failures.map(({ name, reason }) => `  ${name}: ${reason}`),
    ];
  });
  const left = status.items.flatMap(({ kind, name, state, notes }) =>
    notes.map((note) => `  ${kind} ${name}${state === 'left' ? ', not taken' : ''}: ${note}`),
  );
  left.push(...unprovenOf(status).map((line) => `  ${line}`));
  const lines = isBrief
    ? outcome.filter((line) => /^(Objects|It is stalled|It stays open| {2}bucket)/.test(line))
    : outcome.flatMap((line) => (line.startsWith('Left,') ? ['Left:', ...left] : line));
  return [...lines, ...troubles].map(printableLine).join('\n');
}
