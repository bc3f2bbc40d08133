/** Checks that the open spans of a kind match its resources, at the end of a service's test. */
import type { State } from '#core/state';
import { type ListExistingResources, listUsage, type UsageKind } from '../index.ts';

export async function checkUsage(
  state: State,
  kind: UsageKind,
  page: ListExistingResources,
): Promise<void> {
  const spans = await listUsage(state.db, {
    kind,
    fromUs: Number.MAX_SAFE_INTEGER - 1,
    toUs: Number.MAX_SAFE_INTEGER,
    limit: 10_000,
  });
  const recorded = spans.map(({ resourceId, projectId, facts }) =>
    line(resourceId, projectId, facts),
  );
  const present: string[] = [];
  for (let after: string | undefined = ''; after !== undefined;) {
    const resources = await page(state.db, after);
    present.push(...resources.map(({ id, projectId, facts }) => line(id, projectId, facts)));
    after = resources.at(-1)?.id;
  }
  const wrong = [
    ...recorded.filter((one) => !present.includes(one)).map((one) => `told, but not so: ${one}`),
    ...present.filter((one) => !recorded.includes(one)).map((one) => `so, but not told: ${one}`),
  ];
  if (wrong.length > 0) throw new Error(`The usage of ${kind} is wrong:\n${wrong.join('\n')}`);
}

const line = (id: string, projectId: string, facts: object) =>
  JSON.stringify([id, projectId, Object.entries(facts).sort(([a], [b]) => (a < b ? -1 : 1))]);
